package why

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

const (
	// These timeouts leave the rest of an HTTP request's time for the other facts.
	archiveTimeout = 8 * time.Second
	gapsTimeout    = 2 * time.Second

	// maxBeforeFire is how many outcomes from before a fire time are searched for a skip in advance.
	maxBeforeFire = 100
)

// An archiveSearch looks for the archived outcome of one fire time.
type archiveSearch struct {
	reader  archive.Reader
	trigger core.Trigger
	job     *core.JobStatus // nil if the store's status of the job is not known

	found    *core.Outcome
	backfill *core.Outcome // the latest backfill of the fire time; reliable only if found is nil
}

// run sets s.found if the archive has the outcome. The archive is ordered by end time, newest first, and
// most runs end soon after their fire time. The search therefore reads ever longer periods from the
// fire time on, instead of everything from now back to the fire time.
func (s *archiveSearch) run(ctx context.Context, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, archiveTimeout)
	defer cancel()
	var incomplete error
	for _, period := range s.periods(now) {
		switch err := s.read(ctx, period); {
		case errors.Is(err, archive.ErrIncomplete): // the other archives may have the outcome
			incomplete = err
		case err != nil:
			return fmt.Errorf("the archive could not be searched: %w", err)
		}
		if s.found != nil && s.found.Kind != core.Lost { // the result of a lost run can arrive later
			return nil
		}
	}
	return incomplete
}

// periods returns the queries of the search. The last one covers the time before the fire time.
func (s *archiveSearch) periods(now time.Time) []archive.OutcomeQuery {
	const day = 24 * time.Hour
	job, earliest := s.trigger.Job, explain.EarliestEnd(s.trigger.Fire)
	var periods []archive.OutcomeQuery
	since := earliest
	for _, length := range []time.Duration{time.Minute, time.Hour, day, 30 * day} {
		if until := s.trigger.Fire.Add(length); until.Before(now) {
			periods = append(periods, archive.OutcomeQuery{Job: job, Since: since, Until: until})
			since = until
		}
	}
	return append(periods, archive.OutcomeQuery{Job: job, Since: since}, archive.OutcomeQuery{Job: job, Until: earliest})
}

// read searches one period. It prefers the outcome of exactly the fire time to one that only covers it.
func (s *archiveSearch) read(ctx context.Context, period archive.OutcomeQuery) error {
	beforeFire := period.Since.IsZero()
	if beforeFire && s.found != nil {
		return nil
	}
	count := 0
	for o, err := range s.reader.Outcomes(ctx, period) {
		count++
		if err != nil || beforeFire && count > maxBeforeFire {
			return err
		}
		backfills := explain.BackfilledTime(o.Cause, o.Nominal).Equal(s.trigger.Fire)
		if backfills && (s.backfill == nil || o.Ended.After(s.backfill.Ended)) {
			s.backfill = &o
		}
		if !covers(&o, s.trigger.Fire) || !s.stillApplies(&o) {
			continue
		}
		if o.Fire.Equal(s.trigger.Fire) {
			s.found = &o
			return nil
		}
		if s.found == nil {
			s.found = &o
		}
	}
	return nil
}

// stillApplies reports false for a skip of the fire time that was undone, which the archive keeps.
func (s *archiveSearch) stillApplies(o *core.Outcome) bool {
	return s.job == nil || o.Kind != core.SkippedMisfire || explain.Reconcile(s.job, o) && covers(o, s.trigger.Fire)
}
