package etcd

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// pod returns the etcd user for these tests.
func pod() etcdtest.User {
	return etcdtest.User{Name: "pod", Password: "one", Prefix: "belfry/"}
}

// as adds credentials to a URL.
func as(login, url string) string { return strings.Replace(url, "://", "://"+login+"@", 1) }

// TestUsers opens a store with valid and invalid credentials.
func TestUsers(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	e.Users("secret", pod())
	if err := put(t.Context(), open(t, as("pod:one", e.URL(""))), "k", "v"); err != nil {
		t.Error(err)
	}
	for url, want := range map[string]string{
		e.URL(""):                                "the server requires authentication",
		as("pod:two", e.URL("")):                 "check the user and the password",
		as("nobody:one", e.URL("")):              "check the user and the password",
		as("pod:one", e.URL("prefix=other")):     "user pod needs access to the key prefix; run \"etcdctl role grant-permission ROLE --prefix=true readwrite other/\"",
		as("pod:one", e.URL("prefix=belfry-er")): "--prefix=true readwrite belfry-er/",
	} {
		_, err := tryOpen(t.Context(), url)
		if !errors.Is(err, core.ErrRefused) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want refused and %q", url, err, want)
		}
		if err != nil && (strings.Contains(err.Error(), "one@") || strings.Contains(err.Error(), "two")) {
			t.Errorf("%s: the error tells the password: %v", url, err)
		}
	}
}

// TestRelease_TokenEnds checks that calls keep working after the auth token expires.
func TestRelease_TokenEnds(t *testing.T) { //nolint:tparallel // the subtests run in order
	t.Parallel()
	key := proctest.NewAuthority(t).Sign("tokens", time.Now().Add(time.Hour)).Key
	for name, args := range map[string][]string{
		"simple": {"--auth-token-ttl", "2"},
		"jwt":    {"--auth-token", "jwt,sign-method=ES256,ttl=3s,priv-key=" + key},
	} {
		t.Run(name, func(t *testing.T) {
			e := etcdtest.Start(t, etcdtest.Options{NoFsync: true, Args: args})
			e.Users("secret", pod())
			const lifetime = 2 * time.Second // at least; the expiry of a JWT is rounded down to a second
			s := awaitOpen(t, as("pod:one", e.URL("")))
			waitfor.Success(t, "a write takes less time than a token lasts", func() error {
				first := s.memberOrder()[0].currentToken()
				if first == "" {
					t.Fatal("nobody has logged in")
				}
				awaitEnd(t, e, first)
				begin := time.Now()
				err := put(t.Context(), s, "k", "v")
				switch {
				case err != nil && time.Since(begin) >= lifetime:
					return err // the new token may have expired too
				case err != nil:
					t.Error(err)
				case s.memberOrder()[0].currentToken() == first:
					t.Error("the token is the same")
				}
				return nil
			})
		})
	}
}

// awaitEnd waits until a token has expired. It polls rarely, because using a simple token extends
// its lifetime.
func awaitEnd(t *testing.T, e *etcdtest.Cluster, token string) {
	t.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{e.Members[0].Addr}, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close() //nolint:errcheck // no calls are in progress
	waitfor.Condition(t, "the token has expired", func() bool {
		<-time.After(4 * time.Second)
		_, err := c.Get(withTokenMetadata(t.Context(), token), "belfry/k")
		return errors.Is(err, rpctypes.ErrInvalidAuthToken)
	})
}

// TestTokenForgotten invalidates the auth token by restarting the server and by changing its users.
func TestTokenForgotten(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	e.Users("secret", pod())
	s := open(t, as("pod:one", e.URL("")))
	root := e.Client(t)
	for name, change := range map[string]func() error{
		"another role": func() error { _, err := root.RoleAdd(t.Context(), "other"); return err },
		"restart":      func() error { e.Members[0].Kill(); e.Members[0].Start(); return nil },
	} {
		if err := change(); err != nil {
			t.Fatal(err)
		}
		waitfor.Condition(t, "after "+name+" a change is carried out", func() bool {
			err := put(t.Context(), s, "k", "v")
			if errors.Is(err, core.ErrRefused) {
				t.Errorf("%s: %v", name, err)
			}
			return err == nil
		})
	}
}

// TestUsersComeLater configures credentials before the server enables authentication.
func TestUsersComeLater(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s := open(t, as("pod:one", e.URL("")))
	nobody := open(t, e.URL(""))
	if err := put(t.Context(), s, "k", "v"); err != nil {
		t.Fatal(err)
	}
	e.Users("secret", pod())
	if err := put(t.Context(), s, "k", "v"); err != nil {
		t.Error(err)
	}
	if err := put(t.Context(), nobody, "k", "v"); !errors.Is(err, core.ErrRefused) || errors.Is(err, core.ErrUncertain) {
		t.Errorf("put without a login: %v, want refused", err)
	}
	if _, err := e.Client(t).AuthDisable(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, s := range []*Store{s, nobody} {
		if err := put(t.Context(), s, "k", "v"); err != nil {
			t.Errorf("put without users: %v", err)
		}
	}
}

// TestNewPassword rotates the password of a running store, first on the server and then in the
// password file.
func TestNewPassword(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	e.Users("secret", pod())
	file := filepath.Join(t.TempDir(), "password")
	write := func(password string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(password+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("one")
	s := open(t, as("pod", e.URL("password_file="+file)))
	if _, err := e.Client(t).UserChangePassword(t.Context(), "pod", "two"); err != nil {
		t.Fatal(err)
	}
	err := put(t.Context(), s, "k", "v")
	if !errors.Is(err, core.ErrRefused) || errors.Is(err, core.ErrUncertain) || !errors.Is(err, rpctypes.ErrAuthFailed) {
		t.Errorf("put with the former password: %v, want refused", err)
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	if err := put(t.Context(), s, "k", "v"); err == nil || errors.Is(err, core.ErrUncertain) || !strings.Contains(err.Error(), "password_file") {
		t.Errorf("put without the file: %v, want one that names it", err)
	}
	write("two")
	if err := put(t.Context(), s, "k", "v"); err != nil {
		t.Errorf("put with the new password: %v", err)
	}
}

// TestPermissionTaken revokes a running store's access to its keys, and then restores it.
func TestPermissionTaken(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	e.Users("secret", pod())
	s := open(t, as("pod:one", e.URL("")))
	root, end := e.Client(t), clientv3.GetPrefixRangeEnd("belfry/")
	if _, err := root.RoleRevokePermission(t.Context(), "pod", "belfry/", end); err != nil {
		t.Fatal(err)
	}
	err := put(t.Context(), s, "k", "v")
	_, reading := get(t.Context(), s, "k")
	for _, err := range []error{err, reading} {
		if !errors.Is(err, core.ErrRefused) || errors.Is(err, core.ErrUncertain) || !strings.Contains(err.Error(), "--prefix=true readwrite belfry/") {
			t.Errorf("%v, want ErrRefused with a remedy", err)
		}
	}
	if _, err := root.RoleGrantPermission(t.Context(), "pod", "belfry/", end, clientv3.PermissionType(clientv3.PermReadWrite)); err != nil {
		t.Fatal(err)
	}
	if err := put(t.Context(), s, "k", "v"); err != nil {
		t.Error(err)
	}
}

// TestStreamLogsIn checks that the store logs in when its first request is a stream, as for a
// watch.
func TestStreamLogsIn(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	e.Users("secret", pod())
	settings, err := ParseURL(as("pod:one", e.URL(longTimeout)))
	if err != nil {
		t.Fatal(err)
	}
	s := newStore(settings)
	defer s.Close() //nolint:errcheck // the first Close does not fail
	c, _, err := s.liveClient(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), waitfor.Limit)
	defer cancel()
	watch := c.Watch(ctx, "belfry/", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	if r := <-watch; r.Err() != nil || !r.Created {
		t.Fatalf("watch: %+v", r)
	}
	if err := put(t.Context(), s, "k", "v"); err != nil {
		t.Fatal(err)
	}
	if r := <-watch; len(r.Events) != 1 {
		t.Errorf("watch: %+v, want the change", r)
	}
}
