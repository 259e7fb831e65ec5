package raft

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

func TestLocalMemberRefusesOtherAccounts(t *testing.T) {
	t.Parallel()
	other := &net.Dialer{Control: proctest.OtherAccount(t)}
	addr := startLocalMember(t).Addr()

	r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+addr+pathSnapshot, http.NoBody)
	if got := statusOf(t, &http.Transport{DialContext: other.DialContext}, r); got != http.StatusForbidden {
		t.Errorf("a snapshot request gets status %d", got)
	}

	stream, err := other.DialContext(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	const streamByte, secretRequired = "\x01", "\x04"
	io.WriteString(stream, streamByte)
	if reply, err := io.ReadAll(stream); string(reply) != secretRequired {
		t.Errorf("a Raft stream gets the reply %q, %v", reply, err)
	}
}

// Another account that listens on a member's port could otherwise give a pod programs to run.
func TestClientRefusesOtherAccountsServer(t *testing.T) {
	t.Parallel()
	other := net.ListenConfig{Control: proctest.OtherAccount(t)}
	other.SetMultipathTCP(false) // see OtherAccount
	l, err := other.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // Open retries a server that it trusts
	defer cancel()
	_, err = Open(ctx, "raft://"+l.Addr().String())
	if !errors.Is(err, core.ErrRefused) || !strings.Contains(err.Error(), "another account") {
		t.Errorf("got %v", err)
	}
}
