package bench

import (
	"errors"
	"time"

	"github.com/belfry-io/belfry/evidence"
)

// writeEvidence writes the window's executions as an execution log (see package evidence). The
// timestamps get the same clock correction as lateness.
func (r *run) writeEvidence(records [][]record) error {
	w := evidence.NewWriter(r.Evidence)
	if err := errors.Join(r.writeExecutions(w, records), w.Close()); err != nil {
		return err
	}
	return evidence.WriteJobs(r.Evidence, r.expected())
}

// expected describes the executions that were due in the window.
func (r *run) expected() evidence.Run {
	run := evidence.Run{ID: r.name, Started: r.window.From, Pods: r.w.Pods}
	last := r.window.To.Add(-time.Millisecond)
	for _, j := range r.w.jobs(r.name, r.bounds) {
		run.Jobs = append(run.Jobs, evidence.Job{Job: j.ID, Schedule: j.Schedule.String(), From: r.window.From, To: last, Attempts: 1})
	}
	return run
}

func (r *run) writeExecutions(w *evidence.Writer, records [][]record) error {
	var sessions []string // session IDs, indexed by pod
	for i := range r.ready {
		sessions = append(sessions, r.ready[i].Sessions...)
	}
	correction := r.offset.correction()
	for pod := range records {
		if err := w.Announce(podName(pod), sessions[pod]); err != nil {
			return err
		}
		for i := range records[pod] {
			x := &records[pod][i]
			err := w.Write(evidence.Execution{
				Job: jobID(r.name, int(x.job)), Fire: nanoTime(x.fire),
				Start: nanoTime(x.start).Add(correction), End: nanoTime(x.end).Add(correction),
				Pod: podName(pod), Session: sessions[pod], Attempt: int(x.attempt), Token: x.token,
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}
