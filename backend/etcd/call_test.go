package etcd

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// TestMemberFailover kills or freezes the current member. The store must switch to the next member
// and stay there.
func TestMemberFailover(t *testing.T) {
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true})
	for name, fault := range map[string]func(*etcdtest.Member) (repair func()){
		"killed": func(m *etcdtest.Member) func() { m.Kill(); return m.Start },
		"frozen": func(m *etcdtest.Member) func() { m.Pause(); return m.Resume },
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t, e.URL("prefix="+name))
			if err := put(t.Context(), s, "k", "1"); err != nil {
				t.Fatal(err)
			}
			m := using(t, s, e)
			repair := fault(m)
			defer repair()
			proctest.Eventually(t, waitTimeout, "the next member answers a read", func() bool {
				got, err := get(t.Context(), s, "k")
				return err == nil && got == "1"
			})
			next := using(t, s, e)
			if next == m {
				t.Fatalf("%s is still in use", m.Name)
			}
			if err := put(t.Context(), s, "k", "2"); err != nil {
				t.Fatal(err)
			}
			if using(t, s, e) != next {
				t.Errorf("%s answers and is not in use any more", next.Name)
			}
		})
	}
}

// TestUnsentChangeFailsOver makes the current member refuse connections. The write was never sent,
// so it must go to the next member.
func TestUnsentChangeFailsOver(t *testing.T) {
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true})
	s := open(t, e.URL(""))
	m := using(t, s, e)
	m.Kill()
	proctest.Eventually(t, waitTimeout, "the connection ends", func() bool { return s.memberOrder()[0].lastDialError() != nil })
	proctest.Eventually(t, waitTimeout, "a change is carried out", func() bool {
		err := put(t.Context(), s, "k", "1")
		if errors.Is(err, core.ErrUncertain) && strings.Contains(err.Error(), m.Addr) {
			t.Errorf("uncertain, though nothing was sent to %s: %v", m.Addr, err)
		}
		return err == nil
	})
}

// TestAllMembersUnreachable checks that an unsent write is not uncertain, and that the error lists
// every member that was tried.
func TestAllMembersUnreachable(t *testing.T) {
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true})
	s := open(t, e.URL("timeout=30s"))
	e.Kill()
	proctest.Eventually(t, waitTimeout, "every connection ends", func() bool {
		_, err := get(t.Context(), s, "k")
		return err != nil && strings.Count(err.Error(), "connection refused") == 3
	})
	begin := time.Now()
	err := put(t.Context(), s, "k", "1")
	if err == nil || errors.Is(err, core.ErrUncertain) || errors.Is(err, core.ErrRefused) {
		t.Errorf("put: %v, want one that is neither uncertain nor refused", err)
	}
	for _, m := range e.Members {
		if err == nil || !strings.Contains(err.Error(), "etcd at "+m.Addr+": dial tcp") {
			t.Errorf("put: %v, want what became of %s", err, m.Addr)
		}
	}
	if took := time.Since(begin); took > 20*time.Second { // the store's timeout is 30 s
		t.Errorf("it took %v to find nobody", took)
	}
}

// TestMemberComesBack checks that a restarted member is used again despite gRPC's reconnect
// backoff.
func TestMemberComesBack(t *testing.T) {
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s := open(t, e.URL(""))
	for range 3 {
		e.Kill()
		if err := put(t.Context(), s, "k", "1"); err == nil {
			t.Fatal("put: no error from nobody")
		}
		e.Start()
		proctest.Eventually(t, waitTimeout, "the member is used again", func() bool { return put(t.Context(), s, "k", "2") == nil })
	}
}

// TestUnanswered drops requests or replies. In both cases the write must be uncertain and must not
// be resent.
func TestUnanswered(t *testing.T) {
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	c := e.Client(t)
	for _, d := range []struct {
		name              string
		requests, replies proctest.Fate
		want              string // allowed final values; the server may drop a request whose connection closes first
	}{
		{"requests lost", proctest.Lose, proctest.Pass, "1"},
		{"replies lost", proctest.Pass, proctest.Lose, "2"},
		{"requests cut", proctest.Cut, proctest.Pass, "1"},
		{"replies cut", proctest.Pass, proctest.Cut, "1 or 2"},
	} {
		t.Run(d.name, func(t *testing.T) {
			p := proctest.StartProxy(t, e.Members[0].Addr)
			s := open(t, "etcd://"+p.Addr+"?timeout=1s&prefix="+strings.ReplaceAll(d.name, " ", "-"))
			if err := put(t.Context(), s, "k", "1"); err != nil {
				t.Fatal(err)
			}
			p.Set(d.requests, d.replies)
			err := put(t.Context(), s, "k", "2")
			// A control frame in either direction can trigger the cut before the client sends the write.
			unsent := (d.requests == proctest.Cut || d.replies == proctest.Cut) && err != nil && !errors.Is(err, core.ErrUncertain)
			if !errors.Is(err, core.ErrUncertain) && !unsent || errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("put: %v, want uncertain, and not the caller's deadline", err)
			}
			p.Set(proctest.Pass, proctest.Pass)
			p.Break()
			var got string
			proctest.Eventually(t, waitTimeout, "the store reads again", func() (ok bool) {
				got, err = get(t.Context(), s, "k")
				return err == nil
			})
			if unsent && got != "1" {
				t.Errorf("the put was reported as not applied, but %q is stored", got)
			}
			if !strings.Contains(d.want, got) {
				t.Errorf("%q is stored, want %s", got, d.want)
			}
			r, err := c.Get(t.Context(), s.keys.record("k"))
			if err != nil {
				t.Fatal(err)
			}
			if n := strconv.FormatInt(r.Kvs[0].GetVersion(), 10); n != string(r.Kvs[0].GetValue()) {
				t.Errorf("put %s times, and %s is stored", n, r.Kvs[0].GetValue())
			}
		})
	}
}

// TestEndsWithContext checks that calls without a response return when their context is done.
func TestEndsWithContext(t *testing.T) {
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s := open(t, e.URL("timeout=1m"))
	e.Members[0].Pause()
	defer e.Members[0].Resume()
	for name, end := range map[string]func(context.Context) (context.Context, context.CancelFunc){
		"deadline": func(ctx context.Context) (context.Context, context.CancelFunc) {
			return context.WithTimeout(ctx, 50*time.Millisecond)
		},
		"cancelled": func(ctx context.Context) (context.Context, context.CancelFunc) {
			ctx, cancel := context.WithCancel(ctx)
			time.AfterFunc(50*time.Millisecond, cancel)
			return ctx, cancel
		},
	} {
		ctx, cancel := end(t.Context())
		err := put(ctx, s, "k", "1")
		if !errors.Is(err, ctx.Err()) || !errors.Is(err, core.ErrUncertain) {
			t.Errorf("%s: put: %v, want the context's and uncertain", name, err)
		}
		cancel()
		ctx, cancel = end(t.Context())
		_, err = get(ctx, s, "k")
		if !errors.Is(err, ctx.Err()) || errors.Is(err, core.ErrUncertain) {
			t.Errorf("%s: get: %v, want the context's", name, err)
		}
		err = put(ctx, s, "k", "1")
		if !errors.Is(err, ctx.Err()) || errors.Is(err, core.ErrUncertain) {
			t.Errorf("%s: put after the end: %v, want the context's only", name, err)
		}
		cancel()
	}
}

// TestShortCallerDeadlines uses deadlines shorter than the store's timeout. Two calls without a
// response must make the store switch members.
func TestShortCallerDeadlines(t *testing.T) {
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true})
	s := open(t, e.URL("timeout=1m"))
	m := using(t, s, e)
	m.Pause()
	defer m.Resume()
	for range 2 {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		if _, err := get(ctx, s, "k"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("get: %v, want the deadline", err)
		}
		cancel()
	}
	if using(t, s, e) == m {
		t.Error("the frozen member is still in use")
	}
}

// TestCloseDuringCalls closes a store while calls are waiting for a response.
func TestCloseDuringCalls(t *testing.T) {
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s := open(t, e.URL("timeout=1m"))
	e.Members[0].Pause()
	defer e.Members[0].Resume()
	began, puts, gets := make(chan struct{}, 2), make(chan error, 1), make(chan error, 1)
	go func() {
		puts <- s.change(context.WithoutCancel(t.Context()), func(ctx context.Context, c *clientv3.Client) error {
			began <- struct{}{}
			_, err := c.Put(ctx, "k", "1")
			return err
		})
	}()
	go func() {
		gets <- s.read(context.WithoutCancel(t.Context()), func(ctx context.Context, c *clientv3.Client) error {
			began <- struct{}{}
			_, err := c.Get(ctx, "k")
			return err
		})
	}()
	<-began
	<-began
	if err := s.Close(); err != nil {
		t.Errorf("close: %v", err)
	}
	// The write is also uncertain if it was already sent, but that depends on timing.
	if err := <-puts; !errors.Is(err, core.ErrClosed) {
		t.Errorf("put: %v, want closed", err)
	}
	if err := <-gets; !errors.Is(err, core.ErrClosed) || errors.Is(err, core.ErrUncertain) {
		t.Errorf("get: %v, want closed", err)
	}
	if err := put(t.Context(), s, "k", "1"); !errors.Is(err, core.ErrClosed) || errors.Is(err, core.ErrUncertain) {
		t.Errorf("put: %v, want closed only", err)
	}
	if err := s.Close(); !errors.Is(err, core.ErrClosed) {
		t.Errorf("second close: %v, want closed", err)
	}
}

// TestLiveClient checks that liveClient returns another member after the current member dies.
func TestLiveClient(t *testing.T) {
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true})
	s := open(t, e.URL(""))
	c, switched, err := s.liveClient(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	m := using(t, s, e)
	if c.Endpoints()[0] != m.Addr {
		t.Errorf("the client is of %v, and %s is in use", c.Endpoints(), m.Addr)
	}
	select {
	case <-switched:
		t.Fatal("the member was left though it answers")
	default:
	}
	m.Kill()
	proctest.Eventually(t, waitTimeout, "the member is left", func() bool {
		_, _ = get(t.Context(), s, "k")
		select {
		case <-switched:
			return true
		default:
			return false
		}
	})
	if c, _, err = s.liveClient(t.Context()); err != nil || c.Endpoints()[0] == m.Addr {
		t.Errorf("now the client is of %v (%v), want another than %s", c.Endpoints(), err, m.Addr)
	}
}
