package raft

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/localuser"
)

// startLocalMember starts a member without a secret on a real loopback port.
func startLocalMember(t *testing.T) *Store {
	t.Helper()
	if !localuser.Available() {
		t.Skip("on this system, the member has a generated secret")
	}
	s, err := New(t.Context(), Settings{Dir: t.TempDir(), Listen: "127.0.0.1:0", Election: 100 * time.Millisecond, Disk: time.Hour, Logger: discardLogger()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func statusOf(t *testing.T, via *http.Transport, r *http.Request) int {
	t.Helper()
	defer via.CloseIdleConnections()
	res, err := via.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	io.Copy(io.Discard, res.Body)
	return res.StatusCode
}

func TestLocalMemberRefusesWebPages(t *testing.T) {
	t.Parallel()
	addr := startLocalMember(t).Addr()
	for _, c := range []struct {
		method, path, host, header string
		want                       int
	}{
		{"GET", pathStatus, addr, "", 200},
		{"GET", pathStatus, "localhost", "", 200},
		{"GET", pathStatus, "[::1]", "", 200},
		{"GET", pathSnapshot, "rebound.example:7000", "", 403},
		{"GET", pathSnapshot, "127.0.0.1.example", "", 403},
		{"GET", pathSnapshot, addr, "Sec-Fetch-Site", 403},
		{"POST", pathApply, addr, "Origin", 403},
	} {
		r, _ := http.NewRequestWithContext(t.Context(), c.method, "http://"+addr+c.path, http.NoBody)
		r.Host = c.host
		if c.header != "" {
			r.Header.Set(c.header, "null")
		}
		if got := statusOf(t, &http.Transport{}, r); got != c.want {
			t.Errorf("%+v: status %d", c, got)
		}
	}
}

func TestGeneratedSecretIsSharedAndPrivate(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "belfry", "raft-secret")
	secrets := make([]string, 4)
	var starts sync.WaitGroup
	for i := range secrets {
		starts.Go(func() {
			var err error
			if secrets[i], err = generatedSecret(file); err != nil {
				t.Error(err)
			}
		})
	}
	starts.Wait()
	for _, secret := range secrets {
		if len(secret) < minSecretLen || secret != secrets[0] {
			t.Fatalf("the secrets are %q", secrets)
		}
	}
	if info, err := os.Stat(file); err != nil || runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
		t.Errorf("the file is not private: %v, %v", info, err)
	}
	if other, _ := generatedSecret(file + "2"); other == secrets[0] {
		t.Error("two files have the same secret")
	}
}
