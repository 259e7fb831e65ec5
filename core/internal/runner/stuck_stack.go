package runner

import (
	"context"
	"fmt"
	"runtime/pprof"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/report"
)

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
			event := c.Event(report.EventStuck, now.Store)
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
	return format.FirstBytes(strings.Join(append(own, started...), "\n"), maxStackBytes)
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
