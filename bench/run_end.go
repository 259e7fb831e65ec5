package bench

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
)

// settle waits for late triggers to start and then stops the pods.
func (r *run) settle(ctx context.Context) error {
	late := settleFor
	if r.Evidence != "" {
		late += 2 * time.Second // "belfry analyze" may run immediately, and it expects all triggers due two seconds earlier
	}
	if err := wait(ctx, r.window.To.Sub(r.now())+r.w.Handler+late); err != nil {
		return err
	}
	return r.stopPods(ctx, r.fleet)
}

// stopPods drains the pods of f and makes them write their execution records.
func (r *run) stopPods(ctx context.Context, f *fleet) error {
	r.Progress("stopping the pods")
	responses, err := f.callAll(ctx, func(int) request { return request{Stop: true} })
	for _, a := range responses {
		if a.Stopped != nil {
			r.problems = append(r.problems, a.Stopped.Trouble...)
		}
	}
	return err
}

// explain asks a host for the outcome totals and the causes of missing triggers. It does nothing if
// no trigger is missing or another scheduler ran the workload.
func (r *run) explain(ctx context.Context, t *tally) (response, error) {
	if t.Missing == 0 || r.Peer != nil {
		return response{}, nil
	}
	return r.fleet.firstAlive().call(ctx, request{Count: true, Missing: t.absent})
}

// end shuts down the host processes.
func (r *run) end() error {
	f := r.fleet
	r.fleet = nil
	return f.end()
}

// report reads the records and compares them with the schedules.
func (r *run) report(ctx context.Context) (*Report, error) {
	records := make([][]record, r.w.Pods)
	for n := range records {
		var err error
		if records[n], err = readRecords(recordsPath(r.dir, n), r.window.span); err != nil {
			return nil, err
		}
	}
	t := count(&r.w, r.window.span, r.bounds, r.offset.correction(), records)
	explained, err := r.explain(ctx, t)
	if err := errors.Join(err, r.end()); err != nil {
		return nil, err
	}
	if r.Evidence != "" {
		if err := r.writeEvidence(records); err != nil {
			return nil, err
		}
	}
	facts, err := r.facts(ctx)
	if err != nil {
		return nil, err
	}
	rep := r.compose(t, facts)
	rep.Counts, rep.MissingByCause = explained.Counts, explained.Causes
	return rep, nil
}

// facts returns the version and settings of the store's server, or nil if it cannot be measured.
func (r *run) facts(ctx context.Context) ([]figure.Fact, error) {
	if m := r.target.meter(); m != nil {
		return m.Facts(ctx)
	}
	return nil, nil
}

// cleanUp stops any remaining processes and removes the run's keys and files.
func (r *run) cleanUp(ctx context.Context) error {
	if r.fleet != nil {
		_ = r.fleet.end() // the run has already failed or has its results
	}
	ctx, cancel := context.WithTimeout(ctx, r.Wait+time.Duration(r.w.storedJobs()+2*r.w.Tasks)*time.Millisecond)
	defer cancel()
	var errs []error
	if r.store != nil {
		r.Progress("removing the jobs")
		errs = append(errs, r.target.clean(ctx), r.store.Close())
	}
	if r.target != nil {
		errs = append(errs, r.target.close())
	}
	if r.dir != "" {
		errs = append(errs, os.RemoveAll(r.dir))
	}
	return errors.Join(errs...)
}
