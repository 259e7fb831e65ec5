package etcd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
)

// TestSentOnce returns each possible server error for a write and counts the requests. By default,
// the client library would resend the write after several of these errors.
func TestSentOnce(t *testing.T) {
	f := startFake(t, "3.6.0")
	s := open(t, "etcd://"+f.addr)
	for _, tc := range []struct {
		answer    error
		uncertain bool
		times     int32
	}{
		{status.Error(codes.Canceled, "context canceled"), true, 1},
		{status.Error(codes.DeadlineExceeded, "context deadline exceeded"), true, 1},
		{status.Error(codes.Unavailable, "there is no address available"), true, 1},
		{status.Error(codes.Unavailable, "anything"), true, 1},
		{status.Error(codes.Unknown, "anything"), true, 1},
		{status.Error(codes.Internal, "anything"), true, 1},
		{status.Error(codes.ResourceExhausted, "anything"), true, 1},
		{rpctypes.ErrGRPCStopped, true, 1},
		{rpctypes.ErrGRPCTimeout, true, 1},
		{rpctypes.ErrGRPCTimeoutDueToLeaderFail, true, 1},
		{rpctypes.ErrGRPCTimeoutDueToConnectionLost, true, 1},
		{rpctypes.ErrGRPCLeaderChanged, true, 1},
		{rpctypes.ErrGRPCNotLeader, true, 1},
		{rpctypes.ErrGRPCUnhealthy, true, 1},
		{rpctypes.ErrGRPCNoSpace, true, 1},
		{rpctypes.ErrGRPCCorrupt, false, 1},
		{rpctypes.ErrGRPCInvalidAuthToken, false, 1}, // no user is configured, so there is no new login
		{rpctypes.ErrGRPCAuthOldRevision, false, 2},  // resent once, so that the server checks the updated users
		{rpctypes.ErrGRPCUserEmpty, false, 1},
		{status.Error(codes.Unimplemented, "unknown method Put"), false, 1},
	} {
		f.puts.Store(0)
		f.answer.Store(&tc.answer)
		err := put(t.Context(), s, "k", "v")
		if errors.Is(err, core.ErrUncertain) != tc.uncertain || err == nil {
			t.Errorf("%v: %v, want uncertain: %t", tc.answer, err, tc.uncertain)
		}
		if got := f.puts.Load(); got != tc.times {
			t.Errorf("%v: sent %d times, want %d", tc.answer, got, tc.times)
		}
	}
}

// TestTryOtherMember checks that a call is retried until the timeout after errors that concern only
// one member.
func TestTryOtherMember(t *testing.T) {
	f := startFake(t, "3.6.0")
	s := open(t, "etcd://"+f.addr)
	for _, answer := range []error{
		rpctypes.ErrGRPCNoLeader, rpctypes.ErrGRPCNotSupportedForLearner, status.Error(codes.Unknown, "raft proposal dropped"),
		rpctypes.ErrGRPCRequestTooManyRequests, status.Error(codes.Unknown, "etcdserver: too many requests"), // the form that real servers send
	} {
		f.answer.Store(&answer)
		// The call is uncertain if one of its requests takes longer than the timeout.
		withGrowingTimeout(t, answer.Error()+" causes retries and then a definite error", func(timeout time.Duration) error {
			setTimeout(s, timeout)
			f.puts.Store(0)
			err := put(t.Context(), s, "k", "v")
			if err == nil {
				t.Fatalf("%v: the write succeeded", answer)
			}
			if errors.Is(err, core.ErrUncertain) || f.puts.Load() < 2 {
				return fmt.Errorf("after %d attempts: %w", f.puts.Load(), err)
			}
			return nil
		})
	}
}

// TestCloseDuringEpochInit closes a store while it creates its first epoch. The error must be
// definite, because none of the caller's operations was sent.
func TestCloseDuringEpochInit(t *testing.T) {
	err := withoutUncertain(t.Context(), fmt.Errorf("%w: %w", core.ErrUncertain, core.ErrClosed))
	if !errors.Is(err, core.ErrClosed) || errors.Is(err, core.ErrUncertain) {
		t.Errorf("%v, want closed only", err)
	}
}

// TestFailures combines errors from members that refuse the client and members that are
// unreachable. The result is ErrRefused only if all members refuse.
func TestFailures(t *testing.T) {
	refused, away := fmt.Errorf("one: %w", core.ErrRefused), &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	for _, tc := range []struct {
		all         failures
		want, wants bool // whether the result matches ErrRefused, and a connection error
	}{
		{failures{refused}, true, false},
		{failures{refused, refused}, true, false},
		{failures{refused, away}, false, true},
		{failures{away, refused, away}, false, true},
	} {
		err := fmt.Errorf("open: %w", tc.all.join())
		_, got := errors.AsType[*net.OpError](err)
		if errors.Is(err, core.ErrRefused) != tc.want || errors.Is(err, syscall.ECONNREFUSED) != tc.wants || got != tc.wants {
			t.Errorf("%v: refused: %t, a connection: %t; want %t and %t", err, errors.Is(err, core.ErrRefused), got, tc.want, tc.wants)
		}
	}
}

// TestOwnErrors checks that an error created by the caller's function is returned unchanged, even
// after a successful request.
func TestOwnErrors(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s := open(t, e.URL(""))
	fn := func(ctx context.Context, c *clientv3.Client) error {
		if _, err := c.Put(ctx, "k", "v"); err != nil {
			return err
		}
		return core.ErrFormat
	}
	for name, err := range map[string]error{"read": s.read(t.Context(), fn), "change": s.change(t.Context(), fn)} {
		if err != core.ErrFormat { //nolint:errorlint // the error must not be wrapped
			t.Errorf("%s: %v, want %v", name, err, core.ErrFormat)
		}
	}
	// The second request is rejected. The caller is responsible for the result of the first
	// request.
	err := s.change(t.Context(), func(ctx context.Context, c *clientv3.Client) error {
		if _, err := c.Put(ctx, "k", "v"); err != nil {
			return err
		}
		_, err := c.Put(ctx, "", "v")
		return err
	})
	if !errors.Is(err, rpctypes.ErrEmptyKey) || errors.Is(err, core.ErrUncertain) {
		t.Errorf("change: %v, want %v", err, rpctypes.ErrEmptyKey)
	}
}

// TestRefusals provokes the errors that are classified as definite, and checks that the write was
// not applied.
func TestRefusals(t *testing.T) { //nolint:tparallel // the subtests run in order
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true, Args: []string{"--max-txn-ops", "20", "--max-request-bytes", "300000"}})
	s := open(t, e.URL("max_txn_ops=20"))
	c := e.Client(t)
	txn := func(ops ...clientv3.Op) func(context.Context, *clientv3.Client) error {
		return func(ctx context.Context, c *clientv3.Client) error {
			_, err := c.Txn(ctx).Then(append(ops, clientv3.OpPut(s.keys.record("k"), "wrong"))...).Commit()
			return err
		}
	}
	many := make([]clientv3.Op, 20)
	for i := range many {
		many[i] = clientv3.OpPut(s.keys.record(fmt.Sprint(i)), "wrong")
	}
	if _, err := c.Put(t.Context(), s.keys.record("k"), "right"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Compact(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	large := func(bytes int) func(context.Context, *clientv3.Client) error {
		return txn(clientv3.OpPut(s.keys.record("large"), strings.Repeat("x", bytes)))
	}
	for name, tc := range map[string]struct {
		change func(context.Context, *clientv3.Client) error
		want   string
	}{
		"too many operations":     {txn(many...), "etcdserver: too many operations in txn request"},
		"too large":               {large(300_000), "etcdserver: request is too large"},
		"too large for a message": {large(2 << 20), "grpc: received message larger than max"},
		"too large to send":       {large(9 << 20), "trying to send message larger than max"},
		"duplicate key":           {txn(clientv3.OpPut(s.keys.record("k"), "wrong")), "etcdserver: duplicate key given in txn request"},
		"empty key":               {txn(clientv3.OpPut("", "wrong")), "etcdserver: key is not provided"},
		"no such lease":           {txn(clientv3.OpPut(s.keys.record("l"), "wrong", clientv3.WithLease(1))), "etcdserver: requested lease not found"},
		"compacted":               {txn(clientv3.OpGet("k", clientv3.WithRev(1))), "etcdserver: mvcc: required revision has been compacted"},
		"future":                  {txn(clientv3.OpGet("k", clientv3.WithRev(1<<40))), "etcdserver: mvcc: required revision is a future revision"},
		"too long a lease": {func(ctx context.Context, c *clientv3.Client) error {
			_, err := c.Grant(ctx, 1<<40)
			return err
		}, "etcdserver: too large lease TTL"},
	} {
		t.Run(name, func(t *testing.T) {
			err := s.change(t.Context(), tc.change)
			if err == nil || errors.Is(err, core.ErrUncertain) || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("%v, want %q and not uncertain", err, tc.want)
			}
			if got := stored(t, c, s, "k"); got != "right" {
				t.Errorf("it was carried out: %q", got)
			}
		})
	}
}

// TestAlarms raises both alarms. A write definitely fails under CORRUPT, but is uncertain under
// NOSPACE.
func TestAlarms(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s := open(t, e.URL(""))
	for _, tc := range []struct {
		kind      pb.AlarmType
		uncertain bool
		want      string
	}{
		{pb.AlarmType_NOSPACE, true, "etcdctl defrag"},
		{pb.AlarmType_CORRUPT, false, "endpoint hashkv"},
	} {
		setAlarm(t, e, tc.kind, pb.AlarmRequest_ACTIVATE)
		err := put(t.Context(), s, "k", "v")
		if err == nil || errors.Is(err, core.ErrUncertain) != tc.uncertain || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%v: %v, want %q, uncertain: %t", tc.kind, err, tc.want, tc.uncertain)
		}
		if _, err := get(t.Context(), s, "k"); err != nil {
			t.Errorf("%v: get: %v", tc.kind, err)
		}
		setAlarm(t, e, tc.kind, pb.AlarmRequest_DEACTIVATE)
		if err := put(t.Context(), s, "k", "v"); err != nil {
			t.Errorf("%v: put after it: %v", tc.kind, err)
		}
	}
}

// TestFullIsAnAnswer checks that a full database does not make the store switch members, which
// would restart its watches.
func TestFullIsAnAnswer(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s := open(t, e.URL(""))
	_, switched, err := s.liveClient(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	setAlarm(t, e, pb.AlarmType_NOSPACE, pb.AlarmRequest_ACTIVATE)
	if err := put(t.Context(), s, "k", "v"); !errors.Is(err, rpctypes.ErrNoSpace) {
		t.Errorf("put: %v, want no space", err)
	}
	select {
	case <-switched:
		t.Error("the member was left")
	default:
	}
}

// setAlarm activates or deactivates an alarm on the first member.
func setAlarm(t *testing.T, e *etcdtest.Cluster, kind pb.AlarmType, action pb.AlarmRequest_AlarmAction) {
	t.Helper()
	c := e.Client(t)
	st, err := statusOf(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	_, err = pb.NewMaintenanceClient(c.ActiveConnection()).Alarm(t.Context(), &pb.AlarmRequest{
		Action: action, MemberID: st.GetHeader().GetMemberId(), Alarm: kind,
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestNoSpaceIsUncertain fills the database from many concurrent writers. etcd applies the writes
// that are in flight when the database fills up, but returns an error for them. That error must
// therefore be uncertain.
func TestNoSpaceIsUncertain(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true, Args: []string{"--quota-backend-bytes", "16777216"}})
	s, c := open(t, e.URL("")), e.Client(t)
	const writers, large = 32, 64 << 10
	var (
		writing sync.WaitGroup
		full    [writers]string // for each writer, the key whose write returned ErrNoSpace
	)
	for w := range writers {
		writing.Go(func() {
			for i := 0; full[w] == ""; i++ {
				key := fmt.Sprint(w, "-", i)
				err := put(t.Context(), s, key, strings.Repeat("x", large))
				if errors.Is(err, rpctypes.ErrNoSpace) {
					full[w] = key
				}
				if err != nil && !errors.Is(err, core.ErrUncertain) {
					t.Errorf("put: %v, want uncertain", err)
					return
				}
			}
		})
	}
	writing.Wait()
	done := 0
	for _, key := range full {
		if stored(t, c, s, key) != "" {
			done++
		}
	}
	t.Logf("%d of the %d changes that found no space were carried out", done, writers)
}
