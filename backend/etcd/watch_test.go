package etcd

import (
	"bytes"
	"errors"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestWatchBeginsAnywhere makes a member accept a watch request and never respond, while the store
// switches to another member. The store must not wait for that watch.
func TestWatchBeginsAnywhere(t *testing.T) {
	f := startFake(t, "3.6.0")
	s := open(t, "etcd://"+f.addr)
	setTimeout(s, 200*time.Millisecond)
	ended := make(chan error, 2)
	go func() { s.watchOnce(t.Context(), make(chan core.Change, 1)); ended <- nil }()
	go func() { s.watchSessions(t.Context()); ended <- nil }()
	for range 2 {
		_ = waitfor.Value(t, "the store gives up a watch that does not begin", ended)
	}
}

// TestRelease_WatchesLogIn starts a second watch after the token of a running watch has expired.
func TestRelease_WatchesLogIn(t *testing.T) {
	t.Parallel()
	key := proctest.NewAuthority(t).Sign("tokens", time.Now().Add(time.Hour)).Key
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true, Args: []string{"--auth-token", "jwt,sign-method=ES256,ttl=3s,priv-key=" + key}})
	e.Users("secret", pod())
	s := awaitOpen(t, as("pod:one", e.URL("")))
	awaitChange(t, listenTo(t, s), s, "first")
	awaitEnd(t, e, s.memberOrder()[0].currentToken())
	awaitChange(t, listenTo(t, s), s, "second")
}

// TestLiveClientIsInUse makes another call switch members while a watch is about to query the
// current member.
func TestLiveClientIsInUse(t *testing.T) {
	s := open(t, "etcd://"+startFake(t, "3.6.0").addr+","+startFake(t, "3.6.0").addr)
	m := s.memberOrder()[0]
	m.mu.Lock()
	go func() {
		defer m.mu.Unlock()
		if err := waitfor.Poll(t.Context(), blockedOnClient); err != nil {
			t.Error(err)
		}
		s.switchMember(m)
	}()
	c, switched, err := s.liveClient(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-switched: // the watcher would restart
	default:
		if at := c.Endpoints()[0]; at != s.memberOrder()[0].addr {
			t.Errorf("%s is to be watched until the store leaves %s", at, s.memberOrder()[0].addr)
		}
	}
}

// blockedOnClient returns an error unless a goroutine is inside member.client. Its test must not
// run in parallel with other tests.
func blockedOnClient() error {
	stacks := make([]byte, 1<<20)
	if !bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("(*member).client(")) {
		return errors.New("no call is waiting for a member's client")
	}
	return nil
}

// TestSessionsOnly checks that the session watch's range contains no keys that Apply writes.
// Otherwise every pod would receive every write.
func TestSessionsOnly(t *testing.T) {
	k := keys{"p"}
	entry := core.Entry{Slot: 1, Time: time.UnixMicro(1)}
	for _, name := range []string{
		k.record("a"), k.spec("a"), k.mark(0), k.mark(numMarks - 1), k.announcement(0, 0), k.announcement(1, 0), k.entry("a", 1), k.incident("a", &entry, 1),
		k.due("q", 0, entry.Time, "a"), k.epoch(),
	} {
		if name >= k.session("") && !strings.HasPrefix(name, k.session("")) && name < prefixEnd(k.ended("")) {
			t.Errorf("the watch is told of %q", name)
		}
	}
}
