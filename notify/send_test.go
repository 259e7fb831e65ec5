package notify

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
)

// notifierFor returns a notifier whose only receiver is a webhook on the given server.
func notifierFor(t *testing.T, headers map[string]string, handler http.HandlerFunc) *Notifier {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	store := memory.New()
	t.Cleanup(func() { store.Close() })
	s, err := core.New(store, nil)
	if err != nil {
		t.Fatal(err)
	}
	n, err := New(store, s, &Config{Receivers: []Receiver{{Name: "hook", URL: server.URL + "/secret-path", Headers: headers}}})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestRedirectFailsAndNamesTheNewAddress(t *testing.T) {
	t.Parallel()
	for _, code := range []int{301, 302, 303, 307, 308} {
		n := notifierFor(t, nil, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/secret-path" {
				http.Redirect(w, r, "/moved/secret-path", code)
			}
		})
		if got := n.Test(t.Context())[0].Error; !strings.Contains(got, "/moved***") {
			t.Errorf("status %d: got the error %q", code, got)
		}
	}
}

func TestDeliveryIsOneRequestWithTheReceiversHeaders(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	n := notifierFor(t, map[string]string{"Host": "hooks.test", "Idempotency-Key": "mine"}, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if r.Host != "hooks.test" || r.Header.Get("Idempotency-Key") != "mine" {
			t.Errorf("got the host %q and %v", r.Host, r.Header)
		}
		if requests.Add(1) == 2 {
			panic(http.ErrAbortHandler)
		}
	})
	first, second := n.Test(t.Context())[0], n.Test(t.Context())[0]
	if first.Error != "" || second.Error == "" || requests.Load() != 2 {
		t.Errorf("got %+v and %+v after %d requests", first, second, requests.Load())
	}
}
