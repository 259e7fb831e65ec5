package runner

import (
	"context"
	"fmt"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/lazymap"
	"github.com/belfry-io/belfry/internal/base/textutil"
)

const (
	// AbandonAfter is how long the pod waits for a cancelled handler to return. It then records the
	// outcome, and the handler counts as stuck (R48).
	AbandonAfter = 5 * time.Second

	// lingerAfter is when heartbeats start to list a cancelled handler, so that the other pods know
	// of it before its run can be retried.
	lingerAfter = time.Second

	cancelledCheckInterval = 100 * time.Millisecond
)

// checkCancelled abandons the handlers that have ignored their cancellation for AbandonAfter, and counts
// those that have not returned.
func (r *Runner) checkCancelled(now clock.Reading) {
	if len(r.Lingering()) == 0 || now.Mono-r.checkedAt < cancelledCheckInterval {
		return
	}
	r.checkedAt = now.Mono

	var stuck fleet.Stuck
	var abandoned []*Call
	r.cancelled = slices.DeleteFunc(r.cancelled, func(c *Call) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.done {
			return true
		}
		if !c.abandoned && now.Mono-c.cancelledAt >= AbandonAfter {
			c.abandoned = true
			abandoned = append(abandoned, c)
			cause := context.Cause(c.ctx)
			r.results.Put(new(c.resultOf(&Failure{Err: cause, Text: cause.Error()}, now.Store)))
		}
		c.countIn(&stuck, now.Mono)
		return false
	})
	r.stuck.Store(&stuck)
	r.reportStuck(abandoned, now)
}

// Stuck counts the handlers that have not returned after their cancellation. Any goroutine may call it.
func (r *Runner) Stuck() *fleet.Stuck { return r.stuck.Load() }

// Lingering returns the calls of those handlers, and of some that have just returned.
func (r *Runner) Lingering() []*Call {
	r.cancelled = append(r.cancelled, r.newlyCancelled.Take()...)
	return r.cancelled
}

// countIn adds a cancelled handler that has not returned to the counts.
func (c *Call) countIn(stuck *fleet.Stuck, now time.Duration) {
	if now-c.cancelledAt >= lingerAfter {
		stuck.Jobs = stuck.Jobs.Add(c.Spec.ID)
		if c.Spec.Group != "" {
			stuck.Groups = stuck.Groups.Add(c.Spec.Group)
		}
	}
	if !c.abandoned {
		return
	}
	stuck.Handlers++
	if queue := c.Spec.QueueName(); c.Spec.IsTask() {
		stuck.Tasks = lazymap.Set(stuck.Tasks, queue, stuck.Tasks[queue]+1)
	}
}

// claimLabel is the profiler label that identifies the goroutines of a handler call.
const claimLabel = "belfry_claim"

func withClaimLabel(ctx context.Context, claim string) context.Context {
	return pprof.WithLabels(ctx, pprof.Labels(claimLabel, claim))
}

const maxStackBytes = 4 << 10

// reportStuck emits an event with the stack trace of each handler. A goroutine profile can be slow,
// so it is taken in the background.
func (r *Runner) reportStuck(runs []*Call, now clock.Reading) {
	if len(runs) == 0 {
		return
	}
	r.config.Loop.Go(func(context.Context) {
		var profile strings.Builder
		_ = pprof.Lookup("goroutine").WriteTo(&profile, 1) // a Builder returns no error
		for _, c := range runs {
			event := c.Event(jobtype.EventStuck, now.Store)
			event.Took = (now.Store - c.started).Duration()
			event.Err = fmt.Errorf("the handler is stuck in:\n%s", stackOf(profile.String(), c.Run.Claim))
			r.config.Listener.Emit(event)
		}
	})
}

// stackOf returns the frames of a handler call from a goroutine profile in text format. The
// goroutines that the handler has started have the same label, and follow the handler's own.
func stackOf(profile, claim string) string {
	label := fmt.Sprintf("%q:%q", claimLabel, claim)
	var own, started []string
	for entry := range strings.SplitSeq(profile, "\n\n") {
		if !strings.Contains(entry, label) {
			continue
		}
		if strings.Contains(entry, ".callHandler") {
			own = framesOf(entry)
		} else {
			started = append(append(started, "and a goroutine that it started is in:"), framesOf(entry)...)
		}
	}
	if len(own)+len(started) == 0 {
		return "an unknown place"
	}
	return textutil.Head(strings.Join(append(own, started...), "\n"), maxStackBytes)
}

// framesOf returns the function and the source line of each frame above those of the pod.
func framesOf(entry string) (frames []string) {
	for line := range strings.Lines(entry) {
		if strings.Contains(line, ".callHandler") {
			break
		}
		if strings.HasPrefix(line, "#\t") { // followed by the address, the function and the source line
			frames = append(frames, strings.Join(strings.Fields(line)[2:], " "))
		}
	}
	return frames
}
