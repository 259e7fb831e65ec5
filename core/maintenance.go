package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/internal/base/cliptext"
)

// Maintenance lists the holds, cordons and overrides that are in effect.
type Maintenance struct {
	Holds   []Hold   `json:"holds"`
	Cordons []Cordon `json:"cordons"`

	// Overrides has one entry for each setting, sorted by group and queue. It omits the groups outside
	// the reader's [Access].
	Overrides []Override `json:"overrides,omitempty"`

	// Incomplete is set by [Scheduler.Maintenance] while the store waits for a migration to bring the
	// holds and cordons of the old store, which are not listed.
	Incomplete bool `json:"incomplete,omitempty"`
}

// A Hold stops new starts in one queue or in the whole fleet. That includes retries, manual
// runs, downstream runs and tasks, which wait. Runs in progress continue, and no job's own pause
// changes. Unless the hold is strict, monitoring jobs continue too (see [Job.IsMonitoring]).
//
// Fire times that pass during a hold are late when it ends, so each job's misfire policy applies to
// them.
type Hold struct {
	Queue  string    `json:"queue,omitempty"` // empty for the whole fleet
	Reason string    `json:"reason"`
	Until  time.Time `json:"until,omitzero"` // zero means until [Scheduler.EndHold] is called

	// Strict also stops the monitoring jobs. A hold is always strict if it was restored from a backup.
	Strict bool `json:"strict,omitempty"`

	// The Scheduler sets these fields.
	Since time.Time `json:"since,omitzero"`
	By    string    `json:"by,omitempty"`
}

// Covers reports whether the hold applies to the queue.
func (h *Hold) Covers(queue string) bool { return (*records.Hold)(h).Covers(queue) }

// Stops reports whether the hold keeps the job from starting.
func (h *Hold) Stops(job *Job) bool {
	return h.Covers(cmp.Or(job.Queue, DefaultQueue)) && (h.Strict || !job.IsMonitoring())
}

// A HoldPeriod is the time for which a [Hold] was in effect.
type HoldPeriod struct {
	Queue  string    `json:"queue,omitempty"` // empty for the whole fleet
	Strict bool      `json:"strict,omitempty"`
	From   time.Time `json:"from"`
	To     time.Time `json:"to"`
}

// IsMonitoring reports whether the job continues during a [Hold] that is not strict. These are the
// job of package notify, the one-off jobs that pass its messages to a handler, and the job with the
// ID "belfry:heartbeat", unless they have a Group or EveryPod.
func (j Job) IsMonitoring() bool { return j.internal().IsMonitoring() }

// A Cordon stops the pods with a given name from starting runs. The other pods take over their
// share. A cordon outlasts a restart of the pod.
type Cordon struct {
	Pod    string    `json:"pod"`
	Reason string    `json:"reason,omitempty"`
	Since  time.Time `json:"since"`
	By     string    `json:"by,omitempty"`
}

// maxMaintenance is the maximum number of holds and cordons together. It keeps them within one
// record.
const maxMaintenance = 60

// Maintenance returns the holds, cordons and overrides that are in effect. [Pod.Held] and
// [Pod.Cordoned] show which pods obey them.
func (s *Scheduler) Maintenance(ctx context.Context) (Maintenance, error) {
	now, err := s.Now(ctx)
	var stored records.Maintenance
	var move *meta.Move
	if err == nil {
		stored, move, err = records.ReadMaintenance(ctx, s.client)
	}
	if err != nil {
		return Maintenance{}, fmt.Errorf("read the maintenance state: %w", err)
	}
	stored.DropEnded(clock.FromTime(now))
	m := publicMaintenance(stored, accessOf(ctx))
	return Maintenance{
		Holds:      append([]Hold{}, m.Holds...),
		Cordons:    append([]Cordon{}, m.Cordons...),
		Overrides:  m.Overrides,
		Incomplete: move.AwaitsShared(),
	}, nil
}

// Hold starts a hold, or replaces the hold on the same queue and keeps its Since. It returns
// [ErrExists] if that hold ends later. Pods usually obey a hold within a second.
func (s *Scheduler) Hold(ctx context.Context, h Hold) error {
	var c validate.Errors
	if h.Queue != "" {
		c.Name("queue", h.Queue, validate.MaxName)
	}
	c.Add(validate.StorableTime("until", h.Until))
	if h.Reason == "" || len(h.Reason) > validate.MaxReason {
		c.Field("reason", fmt.Sprintf("the text has %d bytes", len(h.Reason)),
			fmt.Sprintf("give a reason of at most %d bytes", validate.MaxReason))
	}

	return s.changeMaintenance(ctx, AuditMaintenance, h.Queue, "held", h.auditDetail(), func(m *records.Maintenance, now clock.Micros) error {
		h := records.Hold(h)
		if err := checkEndsInFuture(h.Until, now); err != nil {
			return err
		}
		for _, old := range m.Holds {
			if old.Queue == h.Queue && records.Shortens(h.Until, old.Until) {
				return errLongerHold(old.Until, old.By, old.Reason)
			}
		}
		h.By = ActorOf(ctx)
		m.PutHold(h, now)
		return errors.Join(c...)
	})
}

// errLongerHold describes the hold that prevents a shorter one. Each of its arguments can be zero.
func errLongerHold(until time.Time, by, reason string) error {
	terms := "without an end"
	if !until.IsZero() {
		terms = "until " + auditTimeText(clock.FromTime(until))
	}
	if by != "" {
		terms += ", by " + by
	}
	if reason != "" {
		terms += fmt.Sprintf(": %q", reason)
	}
	return fmt.Errorf("a longer hold %w (%s), so nothing has changed; end it first if you want to shorten it", ErrExists, terms)
}

// checkEndsInFuture checks an optional end time.
func checkEndsInFuture(until time.Time, now clock.Micros) error {
	if until.IsZero() || clock.FromTime(until) > now {
		return nil
	}
	return errInThePast("until", until)
}

func errInThePast(field string, t time.Time) error {
	return &FieldError{Field: field, Problem: t.Format(time.RFC3339) + " is in the past", Remedy: "use a future time, or omit it"}
}

// EndHold ends the hold on a queue, or the hold on the whole fleet if queue is empty. It returns
// [ErrNotFound] if there is no such hold, or [ErrMigrating] if a migration may still bring one.
func (s *Scheduler) EndHold(ctx context.Context, queue string) error {
	return s.changeMaintenance(ctx, AuditMaintenance, queue, "resumed", "", func(m *records.Maintenance, now clock.Micros) error {
		matches := func(h records.Hold) bool { return h.Queue == queue }
		i := slices.IndexFunc(m.Holds, matches)
		if i >= 0 {
			m.Remember(&m.Holds[i], now.Time())
		}
		return removeOne(&m.Holds, "hold", matches)
	})
}

// Cordon cordons the pods with the given name. It returns [ErrNotFound] if no such pod is running.
func (s *Scheduler) Cordon(ctx context.Context, pod, reason string) error {
	pods, err := s.Pods(ctx)
	if err != nil {
		return err
	}
	reason = cliptext.Head(reason, validate.MaxReason)
	return s.changeMaintenance(ctx, AuditPod, pod, "cordoned", reason, func(m *records.Maintenance, now clock.Micros) error {
		if !slices.ContainsFunc(pods, func(p Pod) bool { return p.Name == pod }) {
			return fmt.Errorf("pod %q %w; belfry pods lists the names", pod, ErrNotFound)
		}
		next := records.Cordon{Pod: pod, Reason: reason, Since: now.Time(), By: ActorOf(ctx)}
		m.Cordons = append(slices.DeleteFunc(m.Cordons, func(c records.Cordon) bool { return c.Pod == pod }), next)
		return nil
	})
}

// Uncordon lets the pods with the given name start runs again. It returns [ErrNotFound] if they are
// not cordoned, or [ErrMigrating] if a migration may still bring their cordon.
func (s *Scheduler) Uncordon(ctx context.Context, pod string) error {
	return s.changeMaintenance(ctx, AuditPod, pod, "uncordoned", "", func(m *records.Maintenance, _ clock.Micros) error {
		return removeOne(&m.Cordons, "cordon", func(c records.Cordon) bool { return c.Pod == pod })
	})
}

func removeOne[T any](list *[]T, what string, match func(T) bool) error {
	if !slices.ContainsFunc(*list, match) {
		return fmt.Errorf("%s %w; belfry maintenance status lists the holds and cordons", what, records.ErrNoEntry)
	}
	*list = slices.DeleteFunc(*list, match)
	return nil
}

// changeMaintenance authorizes, stores and audits a change. name is a queue or a pod, depending on
// kind.
func (s *Scheduler) changeMaintenance(ctx context.Context, kind, name, did, detail string, change func(*records.Maintenance, clock.Micros) error) error {
	denied := requireAdmin(ctx)
	if kind == AuditMaintenance && name != "" {
		denied = requireQueueAdmin(ctx, name)
	}
	if denied != nil {
		return denied
	}

	now, err := s.Now(ctx)
	if err != nil {
		return err
	}
	err = records.UpdateShared(ctx, s.client, keyspace.MaintenanceKey, func(m *records.Maintenance) error {
		m.DropEnded(clock.FromTime(now))
		if err := change(m, clock.FromTime(now)); err != nil {
			return err
		}
		if len(m.Holds)+len(m.Cordons) <= maxMaintenance {
			return nil
		}
		return &FieldError{
			Field:   "maintenance",
			Problem: fmt.Sprintf("there are already %d holds and cordons", maxMaintenance),
			Remedy:  "end some of them, or hold the whole fleet",
		}
	})
	if !storeio.Written(err) {
		return err
	}
	return errors.Join(err, s.auditOther(ctx, kind, name, did, detail))
}
