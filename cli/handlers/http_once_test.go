package handlers

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/belfry-io/belfry/core"
)

func TestOnlyPlainReadsFollowRedirects(t *testing.T) {
	t.Parallel()
	for fields, follows := range map[string]bool{
		`"method":"GET"`:                     true,
		`"method":"head"`:                    true,
		`"method":"GET","body":"query"`:      false,
		`"body":{"order":42}`:                false,
		`"body":"b","follow_redirects":true`: false,
		`"method":"POST"`:                    false,
		`"method":"PUT","body":"b"`:          false,
		`"method":"DELETE"`:                  false,
	} {
		for _, code := range []int{301, 302, 303, 307, 308} {
			var followed atomic.Bool
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/login" {
					followed.Store(true)
					return
				}
				http.Redirect(w, r, "/login?session=hidden", code)
			}))
			err := (&HTTP{}).Run(t.Context(), aRun(`{"url":"`+server.URL+`",`+fields+`}`))
			switch {
			case followed.Load() != follows || (err == nil) != follows:
				t.Errorf("%s, status %d: followed: %t, error: %v", fields, code, followed.Load(), err)
			case err != nil && (!reflect.DeepEqual(err, core.Permanent(errors.Unwrap(err))) || !strings.Contains(err.Error(), server.URL+"/login ")):
				t.Errorf("%s, status %d: got %v, want a permanent error with the new address", fields, code, err)
			}

			followed.Store(false)
			expecting := fmt.Sprintf(`{"url":%q,"expect_status":[%d],%s}`, server.URL, code, fields)
			if err := (&HTTP{}).Run(t.Context(), aRun(expecting)); err != nil || followed.Load() {
				t.Errorf("%s: followed: %t, error: %v", expecting, followed.Load(), err)
			}
			server.Close()
		}
	}
}

func TestBrokenConnectionDoesNotRepeatTheRequest(t *testing.T) {
	t.Parallel()
	for _, fields := range []string{`"body":{"amount":5}`, `"method":"POST"`, `"method":"DELETE"`, `"method":"GET"`} {
		for name, client := range map[string]*http.Client{"none": nil, "plain": {}, "pooling": {Transport: &http.Transport{}}} {
			var handled atomic.Int32
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				switch r.URL.Path {
				case "/moved":
					http.Redirect(w, r, "/", http.StatusFound)
				case "/charge":
					handled.Add(1)
					panic(http.ErrAbortHandler)
				}
			}))
			h := &HTTP{Client: client}
			if err := h.Run(t.Context(), aRun(`{"url":"`+server.URL+`/moved"}`)); err != nil {
				t.Fatal(err)
			}
			err := h.Run(t.Context(), aRun(`{"url":"`+server.URL+`/charge",`+fields+`}`))
			if err == nil || handled.Load() != 1 {
				t.Errorf("%s, client %s: handled %d times, error: %v", fields, name, handled.Load(), err)
			}
			server.Close()
		}
	}
}

func TestPayloadHeadersAreSentAsWritten(t *testing.T) {
	t.Parallel()
	requests := make(chan *http.Request, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { requests <- r }))
	defer server.Close()
	run := aRun(`{"url":"` + server.URL + `","body":{},"headers":{"idempotency-key":"a","Fencing-Token":"b","Nominal-Time":"c",
		"Last-Success-Time":"d","User-Agent":"e","Content-Type":"f","X-Tag":"g","x-tag":"h","host":"app.test"}}`)
	run.LastSuccess = run.Fire
	if err := (&HTTP{}).Run(t.Context(), run); err != nil {
		t.Fatal(err)
	}
	got := <-requests
	for name, want := range map[string][]string{
		"Idempotency-Key": {"a"}, "Fencing-Token": {"b"}, "Nominal-Time": {"c"}, "Last-Success-Time": {"d"},
		"User-Agent": {"e"}, "Content-Type": {"f"}, "X-Tag": {"g", "h"},
	} {
		if !slices.Equal(got.Header[name], want) {
			t.Errorf("%s is %q, want %q", name, got.Header[name], want)
		}
	}
	if got.Host != "app.test" {
		t.Errorf("the host is %q", got.Host)
	}
}
