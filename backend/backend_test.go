package backend_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
)

// recorder returns an opener that stores its address argument in got.
func recorder(got *string) backend.Opener {
	return func(_ context.Context, address string) (core.Store, error) {
		*got = address
		return memory.New(), nil
	}
}

func TestOpenFindsTheOpener(t *testing.T) {
	t.Parallel()
	cases := map[string]string{
		"memory":                     "memory://",
		"memory://":                  "memory://",
		"redis":                      "redis://127.0.0.1:6379/0",
		"redis://db:6379/3":          "redis://db:6379/3",
		"REDIS://db":                 "REDIS://db",
		"redis+sentinel://a,b/m":     "redis+sentinel://a,b/m",
		"redis+cluster://a:1,b:2":    "redis+cluster://a:1,b:2",
		"redis://u:p@ss:w@host/0?x=": "redis://u:p@ss:w@host/0?x=",
	}
	for address, want := range cases {
		var got string
		open := recorder(&got)
		o := backend.Openers{"memory": open, "redis": open, "redis+sentinel": open, "redis+cluster": open}
		s, err := o.Open(t.Context(), address)
		if err != nil || s == nil {
			t.Errorf("open %q: %v, %v", address, s, err)
		}
		if got != want {
			t.Errorf("open %q: the opener was given %q, want %q", address, got, want)
		}
	}
}

func TestFull(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"redis": "redis://127.0.0.1:6379/0", "memory": "memory://", "redis://h": "redis://h", "": "",
	} {
		if got := backend.Full(address); got != want {
			t.Errorf("%q is %q in full, want %q", address, got, want)
		}
	}
}

// TestBareRaft checks that "raft" expands to every local member address, because the first member
// may be down.
func TestBareRaft(t *testing.T) {
	t.Parallel()
	got := backend.Full("raft")
	if !strings.HasPrefix(got, "raft://127.0.0.1:7000,127.0.0.1:7001,") || !strings.HasSuffix(got, ",127.0.0.1:7007") {
		t.Errorf("raft is %q in full", got)
	}
}

// TestLogger checks that an opener receives the caller's logger, or a default logger if the caller
// set none.
func TestLogger(t *testing.T) {
	t.Parallel()
	var text strings.Builder
	logger := slog.New(slog.NewTextHandler(&text, nil))
	o := backend.Openers{"x": func(ctx context.Context, _ string) (core.Store, error) {
		backend.Logger(ctx).Info("opened")
		return memory.New(), nil
	}}
	if _, err := o.Open(backend.WithLogger(t.Context(), logger), "x://"); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(text.String(), "msg=opened") {
		t.Errorf("the logger was not used; it has %q", text.String())
	}
	for _, ctx := range []context.Context{t.Context(), backend.WithLogger(t.Context(), nil)} {
		if got := backend.Logger(ctx); got != slog.Default() {
			t.Errorf("without a logger: %v, want the default one", got)
		}
	}
}

func TestOpenRefusesAndListsTheSchemes(t *testing.T) {
	t.Parallel()
	var got string
	o := backend.Openers{"memory": recorder(&got), "redis": recorder(&got)}
	for _, address := range []string{"", "postgres", "postgres://u:hunter2@h/db", "etcd", "127.0.0.1:6379", "u:hunter2@h"} {
		_, err := o.Open(t.Context(), address)
		if !errors.Is(err, core.ErrInvalid) {
			t.Errorf("open %q: %v, want ErrInvalid", address, err)
			continue
		}
		if !strings.Contains(err.Error(), "memory://, redis://") {
			t.Errorf("open %q: %q does not list the schemes", address, err)
		}
		if strings.Contains(err.Error(), "hunter2") {
			t.Errorf("open %q: %q shows the password", address, err)
		}
	}
	if got != "" {
		t.Errorf("an opener was called with %q", got)
	}
	if _, err := backend.Openers(nil).Open(t.Context(), "redis"); !errors.Is(err, core.ErrInvalid) {
		t.Errorf("no openers: %v, want ErrInvalid", err)
	}
}

func TestOpenErrorHidesThePassword(t *testing.T) {
	t.Parallel()
	down := errors.New("down")
	o := backend.Openers{"x": func(context.Context, string) (core.Store, error) { return nil, down }}
	_, err := o.Open(t.Context(), "x://u:hunter2@h/0")
	if !errors.Is(err, down) || strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), "@h/0") {
		t.Errorf("got %v", err)
	}
}

// TestOpenSuggestsFixes checks the hints for an address without a scheme and for a password given
// as a query option.
func TestOpenSuggestsFixes(t *testing.T) {
	t.Parallel()
	o := backend.Openers{"memory": nil, "redis": func(context.Context, string) (core.Store, error) {
		return nil, &core.FieldError{Field: "password", Problem: "there is no such option"}
	}}
	for address, want := range map[string]string{
		"127.0.0.1:17379":             "write redis://127.0.0.1:17379 if that is a Redis server, or use memory://, redis://, or one of these names for a local backend: memory, redis",
		"redis://h/0?password=hidden": "(user:password@host), or use the \"password_file\" parameter",
	} {
		if _, err := o.Open(t.Context(), address); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hidden") {
			t.Errorf("open %q: %v; want %q", address, err, want)
		}
	}
}

func TestAsHasNoTypedNil(t *testing.T) {
	t.Parallel()
	down := errors.New("down")
	s, err := backend.As(func(context.Context, string) (*memory.Store, error) { return nil, down })(t.Context(), "")
	if s != nil || !errors.Is(err, down) {
		t.Errorf("got a store that is nil: %t, %v", s == nil, err)
	}
	s, err = backend.As(memory.Open)(t.Context(), "memory://")
	if s == nil || err != nil {
		t.Errorf("got %v, %v", s, err)
	}
}

func TestRedact(t *testing.T) {
	t.Parallel()
	cases := map[string]string{
		"":                                  "",
		"redis":                             "redis",
		"redis://h:1/0":                     "redis://h:1/0",
		"redis://u@h:1/0":                   "redis://xxxxx@h:1/0",
		"redis://u:hunter2@h:1/0":           "redis://u:xxxxx@h:1/0",
		"redis://:hunter2@h:1/0":            "redis://:xxxxx@h:1/0",
		"redis://u:hun/ter2@h:1/0":          "redis://xxxxx",
		"redis://u:hunter2%zz@h:1/0?a=b":    "redis://u:xxxxx@h:1/0?a=xxxxx",
		"redis://u:hun@ter2@h:1/0":          "redis://u:xxxxx@h:1/0",
		"u:hunter2@h":                       "u:xxxxx@h",
		"raft://h?secret=hunter2&dir=/d":    "raft://h?secret=xxxxx&dir=/d",
		"x://h?sentinel_Password=hunter2":   "x://h?sentinel_Password=xxxxx",
		"redis://u:hunter2@a:1,b:2,c:3/m?x": "redis://u:xxxxx@a:1,b:2,c:3/m?x",
		"redis://h/0?pasword=hunter2":       "redis://h/0?pasword=xxxxx",
		"redis://h/0?prefix=a&pw=hunter2":   "redis://h/0?prefix=a&pw=xxxxx",
		"raft://h?dir=/a@b":                 "raft://h?dir=/a@b",
		"raft://[::1]:1,[fe80::1%eth0]":     "raft://[::1]:1,[fe80::1%eth0]",
		"x://h?password=h@u&nter=2&db=1":    "x://h?password=xxxxx&xxxxx&db=1",
		"redis://":                          "redis://",
		"redis://?prefix=a":                 "redis://?prefix=a",
		"unix:///run/redis.sock":            "unix:///run/redis.sock",
	}
	for address, want := range cases {
		if got := backend.Redact(address); got != want {
			t.Errorf("redact %q: %q, want %q", address, got, want)
		}
	}
}

func FuzzRedact(f *testing.F) {
	f.Add("u", "", "h:6379/0")
	f.Add("", "?", "h")
	f.Add("", "@b?c=", "h")
	f.Add("%", "/#", "[::1")
	f.Fuzz(func(t *testing.T, user, middle, rest string) {
		const half = "hunter2"
		isParameter := strings.Contains(middle, "=") && len(middle) > len("@b?c=") // may be one such as "?dir="
		if strings.ContainsAny(user, "@?#/:") || isParameter || strings.Contains(user+rest, half) {
			return
		}
		if got := backend.Redact("redis://" + user + ":" + half + middle + half + "@" + rest); strings.Contains(got, half) {
			t.Errorf("%q shows the password", got)
		}
	})
}
