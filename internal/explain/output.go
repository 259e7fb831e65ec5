package explain

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/termtext"
)

// ErrNoRun is returned when a run does not exist or has been dropped from the job's history.
var ErrNoRun = fmt.Errorf("no such run: %w", core.ErrNotFound)

// A RunLog is the output of a live or finished run.
type RunLog struct {
	core.Trigger

	Attempt int    `json:"attempt"`
	State   string `json:"state"`         // state of a live run, or outcome of a finished run
	Live    bool   `json:"live"`          // whether the run is still in progress
	Output  string `json:"output"`        // tail of the output
	Wrote   int64  `json:"wrote"`         // total bytes written
	Cut     string `json:"cut,omitempty"` // set if Output is not the whole output, such as "last 16 KiB of 4.9 MB"
	Pod     string `json:"pod,omitempty"`
}

// ReadLog reads the output of a run. If asked has no fire time, ReadLog uses the job's latest live
// run or, if there is none, the run that ended last.
func ReadLog(ctx context.Context, s *core.Scheduler, asked core.Trigger) (*RunLog, error) {
	job, err := s.Inspect(ctx, asked.Job)
	if err != nil {
		return nil, err
	}
	run, o := latestRun(&job, asked)
	switch {
	case run != nil:
		live, err := s.Output(ctx, run.Run)
		return &RunLog{run.Trigger, run.Attempt, run.State.String(), true, live.Text, live.Wrote, CutNote(live.Text, live.Wrote), run.Pod}, err
	case o != nil:
		return &RunLog{o.Trigger, o.Attempt, o.Kind.String(), false, o.Output, max(o.Wrote, int64(len(o.Output))), CutNote(o.Output, o.Wrote), o.Pod}, nil
	}
	return nil, fmt.Errorf("cannot read the output of job %q: %w", job.ID, ErrNoRun)
}

// CutNote returns a text such as "last 16 KiB of 4.9 MB" if kept is only the end of an output of
// wrote bytes. Otherwise it returns "".
func CutNote(kept string, wrote int64) string {
	n := int64(len(kept))
	switch {
	case wrote <= n:
		return ""
	case n < 1000:
		return fmt.Sprintf("last %d bytes of %s", n, byteSize(wrote))
	}
	return fmt.Sprintf("last %d KiB of %s", (n+512)>>10, byteSize(wrote))
}

// Tail prepares kept, the stored end of an output of wrote bytes, for rendering. If the output was
// cut, kept can start in the middle of an escape sequence.
func Tail(kept string, wrote int64) string {
	if wrote > int64(len(kept)) {
		return termtext.TrimCut(kept)
	}
	return kept
}

func byteSize(n int64) string {
	switch {
	case n < 1000:
		return fmt.Sprintf("%d bytes", n)
	case n < 999_950:
		return fmt.Sprintf("%.1f kB", float64(n)/1e3)
	case n < 999_950_000:
		return fmt.Sprintf("%.1f MB", float64(n)/1e6)
	}
	return fmt.Sprintf("%.1f GB", float64(n)/1e9)
}

// HasBegun reports whether any attempt of the run has started.
func HasBegun(r core.RunStatus) bool { return r.State == core.RunStarted || len(r.Attempts) > 0 }

func latestRun(s *core.JobStatus, asked core.Trigger) (run *core.RunStatus, outcome *core.Outcome) {
	latest := asked.Fire.IsZero()
	for i := range s.Pending {
		r := &s.Pending[i]
		if r.Fire.Equal(asked.Fire) || latest && HasBegun(*r) && (run == nil || r.Fire.After(run.Fire)) {
			run = r
		}
	}
	if run != nil {
		return run, nil
	}
	for i := range s.Recent {
		if o := &s.Recent[i]; o.Fire.Equal(asked.Fire) || latest && o.Attempt > 0 {
			return nil, o
		}
	}
	return nil, nil
}
