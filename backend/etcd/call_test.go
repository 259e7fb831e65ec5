package etcd

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestRelease_MemberFailover kills or freezes the current member. The store must switch to the next member
// and stay there.
func TestRelease_MemberFailover(t *testing.T) { //nolint:tparallel // the subtests run in order
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true})
	for name, fault := range map[string]func(*etcdtest.Member) (repair func()){
		"killed": func(m *etcdtest.Member) func() { m.Kill(); return m.Start },
		"frozen": func(m *etcdtest.Member) func() { m.Pause(); return m.Resume },
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t, e.URL("prefix="+name))
			awaitPut(t, s, "1")
			setTimeout(s, failoverTimeout)
			m := using(t, s, e)
			repair := fault(m)
			defer repair()
			waitfor.Condition(t, "the next member answers a read", func() bool {
				got, err := get(t.Context(), s, "k")
				return err == nil && got == "1"
			})
			if using(t, s, e) == m {
				t.Fatalf("%s is still in use", m.Name)
			}
			// An election or a timeout is a reason to switch again, so any one write may do that.
			waitfor.Success(t, "a write keeps the member in use", func() error {
				next := using(t, s, e)
				if err := put(t.Context(), s, "k", "2"); err != nil {
					return err
				}
				if using(t, s, e) != next {
					return fmt.Errorf("%s responds but is no longer in use", next.Name)
				}
				return nil
			})
		})
	}
}

// TestRelease_UnsentChangeFailsOver makes the current member refuse connections. The write was never sent,
// so it must go to the next member.
func TestRelease_UnsentChangeFailsOver(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true})
	s := open(t, e.URL(""))
	m := using(t, s, e)
	m.Kill()
	waitfor.Condition(t, "the connection ends", func() bool { return s.memberOrder()[0].lastDialError() != nil })
	waitfor.Condition(t, "a change is carried out", func() bool {
		err := put(t.Context(), s, "k", "1")
		if errors.Is(err, core.ErrUncertain) && strings.Contains(err.Error(), m.Addr) {
			t.Errorf("uncertain, though nothing was sent to %s: %v", m.Addr, err)
		}
		return err == nil
	})
}

// TestRelease_AllMembersUnreachable checks that an unsent write is not uncertain, and that the error lists
// every member that was tried.
func TestRelease_AllMembersUnreachable(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true, Steady: true})
	s := open(t, e.URL(""))
	e.Kill()
	waitfor.Condition(t, "every connection ends", func() bool {
		_, err := get(t.Context(), s, "k")
		return err != nil && strings.Count(err.Error(), "connection refused") == 3
	})
	setTimeout(s, time.Hour) // the call must fail without waiting for the timeout
	ctx, cancel := context.WithTimeout(t.Context(), waitfor.Limit)
	defer cancel()
	err := put(ctx, s, "k", "1")
	if err == nil || errors.Is(err, core.ErrUncertain) || errors.Is(err, core.ErrRefused) {
		t.Errorf("put: %v, want one that is neither uncertain nor refused", err)
	}
	for _, m := range e.Members {
		if err == nil || !strings.Contains(err.Error(), "etcd at "+m.Addr+": dial tcp") {
			t.Errorf("put: %v, want what became of %s", err, m.Addr)
		}
	}
	if ctx.Err() != nil {
		t.Errorf("the call waited for the unreachable members: %v", err)
	}
}

// TestMemberComesBack checks that a restarted member is used again despite gRPC's reconnect
// backoff.
func TestMemberComesBack(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s := open(t, e.URL(""))
	for range 3 {
		e.Kill()
		if err := put(t.Context(), s, "k", "1"); err == nil {
			t.Fatal("put: no error from nobody")
		}
		e.Start()
		waitfor.Condition(t, "the member is used again", func() bool { return put(t.Context(), s, "k", "2") == nil })
	}
}

// TestUnanswered drops requests or replies. In both cases the write must be uncertain and must not
// be resent.
func TestUnanswered(t *testing.T) { //nolint:tparallel // the subtests run in order
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	for name, d := range map[string]drop{
		"requests lost": {proctest.Lose, proctest.Pass, "1"},
		"replies lost":  {proctest.Pass, proctest.Lose, "2"},
		"requests cut":  {proctest.Cut, proctest.Pass, "1"},
		"replies cut":   {proctest.Pass, proctest.Cut, "1 or 2"},
	} {
		t.Run(name, func(t *testing.T) {
			withGrowingTimeout(t, "the write gets as far as the fault allows", func(timeout time.Duration) error {
				return d.check(t, e, timeout)
			})
		})
	}
}

// A drop is a fault between the store and its server that affects one write.
type drop struct {
	requests, replies proctest.Fate
	want              string // allowed final values; the server may drop a request whose connection closes first
}

// check replaces the value "1" with "2" during the fault, and fails the test on an unsafe result. It
// returns an error for a result that is safe, but is right only if the timeout expired too early.
func (d drop) check(t *testing.T, e *etcdtest.Cluster, timeout time.Duration) error {
	t.Helper()
	p := proctest.StartProxy(t, e.Members[0].Addr)
	s := open(t, fmt.Sprintf("etcd://%s?prefix=p%d", p.Addr, time.Now().UnixNano()))
	if err := put(t.Context(), s, "k", "1"); err != nil {
		t.Fatal(err)
	}
	setTimeout(s, timeout)
	p.Set(d.requests, d.replies)
	err := put(t.Context(), s, "k", "2")
	if err == nil || errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("put: %v, want an error other than the caller's deadline", err)
	}
	p.Break() // discards the data that the proxy has not read yet
	p.Set(proctest.Pass, proctest.Pass)
	p.Break()
	setTimeout(s, time.Minute)
	awaitReconnect(t, s)

	kv := keyOf(t, e.Client(t), s.keys.record("k"))
	got, unsent := string(kv.GetValue()), !errors.Is(err, core.ErrUncertain)
	switch {
	case strconv.FormatInt(kv.GetVersion(), 10) != got:
		t.Fatalf("put %d times, and %s is stored", kv.GetVersion(), got)
	case got != "1" && (unsent || d.want == "1"):
		t.Fatalf("%q is stored after the error %v", got, err)
	case unsent && d.requests != proctest.Cut && d.replies != proctest.Cut: // a control frame can trigger a cut before the write is sent
		return fmt.Errorf("the write is not uncertain: %w", err)
	case !strings.Contains(d.want, got):
		return fmt.Errorf("%q is stored, want %s", got, d.want)
	}
	return nil
}

// TestEndsWithContext checks that calls without a response return when their context is done.
func TestEndsWithContext(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s := open(t, e.URL(""))
	e.Members[0].Pause()
	defer e.Members[0].Resume()
	for name, end := range map[string]func(context.Context, time.Duration) (context.Context, context.CancelFunc){
		"deadline": context.WithTimeout,
		"cancelled": func(ctx context.Context, after time.Duration) (context.Context, context.CancelFunc) {
			ctx, cancel := context.WithCancel(ctx)
			time.AfterFunc(after, cancel)
			return ctx, cancel
		},
	} {
		withGrowingTimeout(t, name+": a write that was sent is uncertain", func(timeout time.Duration) error {
			ctx, cancel := end(t.Context(), timeout)
			defer cancel()
			err := put(ctx, s, "k", "1")
			if err == nil || !errors.Is(err, ctx.Err()) {
				t.Fatalf("%s: put: %v, want the context's error", name, err)
			}
			if !errors.Is(err, core.ErrUncertain) {
				return err
			}
			return nil
		})
		ctx, cancel := end(t.Context(), 50*time.Millisecond)
		_, err := get(ctx, s, "k")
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
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true, Steady: true})
	s := open(t, e.URL(""))
	m := using(t, s, e)
	m.Pause()
	defer m.Resume()
	for calls := 0; calls < 2; { // a call does not count if its deadline passes before it starts
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		err := s.read(ctx, func(ctx context.Context, c *clientv3.Client) error {
			calls++
			_, err := c.Get(ctx, "k")
			return err
		})
		if !errors.Is(err, context.DeadlineExceeded) {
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
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s := open(t, e.URL(""))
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

// TestRelease_LiveClient checks that liveClient returns another member after the current member dies.
func TestRelease_LiveClient(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true, Steady: true})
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
	waitfor.Condition(t, "the member is left", func() bool {
		_, _ = get(t.Context(), s, "k")
		select {
		case <-switched:
			return true
		default:
			return false
		}
	})
	waitfor.Success(t, "another member responds", func() (err error) {
		c, _, err = s.liveClient(t.Context())
		return err
	})
	if c.Endpoints()[0] == m.Addr {
		t.Errorf("the client is still for %s", m.Addr)
	}
}
