package notify

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// Both receivers use the same handler, and the hung calls ignore their context.
func TestHungHandlerBlocksNoOtherReceiver(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const concurrency = 16 // see startPod
		var hung, healthy atomic.Int64
		release := make(chan struct{})
		defer close(release)
		r := &rig{t: t, store: memory.New()}
		r.s = startPod(t, r.store, func() bool { return true }, func(s *core.Scheduler) {
			s.Handle("page", func(_ context.Context, run core.Run) error {
				if string(run.Payload.Bytes()) == "healthy" {
					healthy.Add(1)
					return nil
				}
				hung.Add(1)
				<-release
				return nil
			})
		})
		r.n = notifier(t, r.store, r.s,
			Receiver{Handler: "page", Each: true, Body: "hung", Timeout: 10 * time.Second},
			Receiver{Handler: "page", Each: true, Body: "healthy"})
		for range 3 {
			r.fail(2*concurrency, 0)
			r.run("")
			time.Sleep(2 * time.Second)
			if int(healthy.Load()) != r.jobs || hung.Load() != concurrency {
				t.Errorf("%d of %d messages arrived beside %d hung calls, want %d hung calls", healthy.Load(), r.jobs, hung.Load(), concurrency)
			}
			time.Sleep(30 * time.Second)
		}
	})
}

func TestHungDeliveryIsRetried(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var delivered atomic.Int64
		r := &rig{t: t, store: memory.New()}
		r.s = startPod(t, r.store, func() bool { return true }, func(s *core.Scheduler) {
			s.Handle("page", func(ctx context.Context, run core.Run) error {
				if run.Attempt == 1 {
					<-ctx.Done()
					return ctx.Err()
				}
				delivered.Add(1)
				return nil
			})
		})
		config, err := Parse([]byte("receivers: [{handler: page, timeout: 5s}, {handler: page}]"), nil)
		r.must(err)
		r.n = notifier(t, r.store, r.s, config.Receivers...)
		r.fail(1, 0)
		r.run("")
		for i, wait := range []time.Duration{time.Minute, handlerTimeout} {
			time.Sleep(wait)
			if got := int(delivered.Load()); got != i+1 {
				t.Errorf("%d messages arrived, want %d", got, i+1)
			}
		}
	})
}

func TestHeavy_BrokenReceiverDelaysNoCheck(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]struct {
		delay time.Duration
		err   error
	}{
		"refusing": {0, errors.New("connection refused")},
		"silent":   {sendTimeout, errors.New("no response")},
		"slow":     {13 * time.Second, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				var repaired atomic.Bool
				r := &rig{t: t, store: memory.New(), got: map[string][]Notice{}}
				r.respond = func(host string, _ *Message) error {
					if host == "healthy" || repaired.Load() {
						return nil
					}
					time.Sleep(fault.delay)
					return fault.err
				}
				r.s = startPod(t, r.store, func() bool { return true }, func(s *core.Scheduler) {
					jobs := []string{"job-"}
					r.n = notifier(t, r.store, s, Receiver{URL: "http://broken", Prefixes: jobs, Each: true}, Receiver{URL: "http://healthy", Prefixes: jobs})
					r.n.client.Transport = r
					s.Handle(JobID, r.n.Run)
				})
				r.must(r.s.Put(t.Context(), Job()))
				for range 12 {
					r.fail(4, 0)
					time.Sleep(2*checkInterval - 3*time.Second) // the jobs failed four seconds ago
					r.wantAll("healthy")
				}
				repaired.Store(true)
				time.Sleep(time.Minute)
				r.wantAll("broken")
			})
		})
	}
}

func TestSlowReceiverDelaysNoRetry(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, Receiver{URL: "http://slow", Each: true}, Receiver{URL: "http://flaky"})
		var requests atomic.Int64
		r.respond = func(host string, _ *Message) error {
			if host == "slow" {
				time.Sleep(checkInterval - time.Second)
			} else if requests.Add(1) == 1 {
				return errors.New("unavailable")
			}
			return nil
		}
		r.fail(2, 0)
		r.run("") // lasts for one more check
		r.wantAll("flaky")
		r.wantAll("slow")
	})
}

// The pod that has taken over sends the same queue, so every further message would arrive twice.
func TestReplacedNotifierStopsSending(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, Receiver{URL: "http://slow"}, Receiver{URL: "http://fast", Each: true})
		r.respond = func(host string, _ *Message) error {
			if host == "slow" {
				time.Sleep(checkInterval + time.Second)
				return nil
			}
			m, err := r.n.load(t.Context())
			if err != nil {
				return err
			}
			return r.n.save(t.Context(), m) // as another pod does when it takes over
		}
		r.fail(2, 0)
		r.run("write notification state")
		if got := len(r.got["fast"]); got != 1 {
			t.Errorf("the receiver got %d notices, want only the one that was in flight", got)
		}
	})
}

func TestHeavy_FullQueueStopsNoCheck(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, Receiver{URL: "http://healthy"}, Receiver{URL: "http://dead"})
		m, err := r.n.load(t.Context())
		r.must(err)
		m.Pending = map[string]*pending{"2": {Notices: make([]Notice, maxQueued)}}
		r.must(r.n.save(t.Context(), m))
		r.fail(3, 0)
		r.respond = down("dead")
		r.run("receiver 2: ")
		r.wantAll("healthy")

		omitted := 0
		r.respond = func(_ string, m *Message) error {
			omitted += m.More
			return nil
		}
		r.run("")
		got := r.got["dead"]
		if len(got) != maxNotices+1+r.jobs || len(got)+omitted != maxQueued+r.jobs {
			t.Fatalf("the receiver got %d notices and a count of %d others", len(got), omitted)
		}
		r.got["dead"] = got[maxNotices+1:]
		r.wantAll("dead")
	})
}

// openProblems returns the problems that a receiver considers unresolved after the notices.
func openProblems(notices []Notice) map[[2]string]int {
	open := map[[2]string]int{}
	for _, n := range notices {
		if n.Kind == Recovered {
			delete(open, [2]string{n.Job, Failing})
			delete(open, [2]string{n.Job, Overdue})
		} else {
			open[[2]string{n.Job, n.Kind}] = n.Times
		}
	}
	return open
}

func TestHeavy_CondensedQueueHasTheSameOpenProblems(t *testing.T) {
	t.Parallel()
	const limit = 2000
	for seed := range uint64(10) {
		random := rand.New(rand.NewPCG(seed, 0))
		var all []Notice
		var p pending
		for i := range 3 * limit {
			kind := []string{Failing, Overdue, Recovered}[random.IntN(3)]
			all = append(all, Notice{Job: fmt.Sprint(random.IntN(300)), Kind: kind, Times: i})
			p.Notices = append(p.Notices, all[i])
			p.condense(limit)
		}
		if len(p.Notices) > limit || len(p.Notices)+p.More != len(all) {
			t.Errorf("seed %d: %d notices are queued, and %d are counted", seed, len(p.Notices), p.More)
		}
		if !maps.Equal(openProblems(p.Notices), openProblems(all)) || !reflect.DeepEqual(p.Notices[:maxNotices], all[:maxNotices]) {
			t.Errorf("seed %d: the open problems or the next message have changed", seed)
		}
	}
}

func TestShortLivedJobsCannotGrowAQueueWithoutBound(t *testing.T) {
	t.Parallel()
	const limit = 2000
	var p pending
	for i := range 3 * limit {
		p.Notices = append(p.Notices, Notice{Job: fmt.Sprint(i), Kind: Failing})
		if i%100 != 0 {
			p.Notices = append(p.Notices, Notice{Job: fmt.Sprint(i), Kind: Recovered})
		}
		p.condense(limit)
	}
	if open := len(openProblems(p.Notices)); len(p.Notices) > limit || open != 3*limit/100 {
		t.Errorf("%d notices are queued, with %d open problems", len(p.Notices), open)
	}
}
