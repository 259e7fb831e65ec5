package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/audit"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/internal/validate"
)

// An Override sets the Limit, Rate or Hold of a Group, or the Rate of a Queue, without editing its tasks
// and jobs. See [admintype.Override].
type Override = admintype.Override

// An OverrideFilter selects settings of one Group or one Queue. If Limit, Rate and Hold are all false,
// it selects all of them.
type OverrideFilter struct {
	Group string `json:"group,omitempty"`
	Queue string `json:"queue,omitempty"`

	Limit bool `json:"limit,omitempty"`
	Rate  bool `json:"rate,omitempty"`
	Hold  bool `json:"hold,omitempty"`
}

// SetOverride stores the settings of o that are not zero, and leaves the other settings of its group or
// queue as they are. Pods obey them within two seconds, but do not interrupt running attempts.
// admin.Client.Maintenance lists the settings that are in effect.
//
// A limit or rate without an end waits for a temporary one to end (see [admintype.Override.ThenLimit]), so a program
// can set its rates at every start. SetOverride returns [ErrExists] if the group has a hold that ends later.
//
// The list ignoredBy is always empty, because every supported pod obeys overrides.
// A group needs [admintype.RoleOperator], and a queue needs the same access as a [admintype.Hold].
func (s *Scheduler) SetOverride(ctx context.Context, o Override) (ignoredBy []string, err error) {
	subject := overrideSubject{group: o.Group, queue: o.Queue}
	fail := func(err error) ([]string, error) { return nil, fmt.Errorf("set an override: %w", err) }
	if err := cmp.Or(subject.check(ctx), checkOverride(&o)); err != nil {
		return fail(err)
	}

	err = s.changeOverrides(ctx, subject, "overridden", func(list *records.Overrides, now clock.Micros) (string, error) {
		if err := validate.CheckEndsInFuture(o.Until, now); err != nil {
			return "", err
		}
		if old, held := list.HoldOf(o.Group); held && o.Hold && records.Shortens(o.Until, old.Until) {
			return "", records.ErrLongerHold(old.Until, old.By, old.Reason)
		}
		settings := settingsOf(&o, now, authz.ActorOf(ctx))
		list.Put(settings...)
		return overrideDetail(&o, settings), list.CheckSize()
	})
	if err != nil {
		return fail(err)
	}
	return nil, nil
}

// ClearOverride removes the selected settings, so that the values that they have suspended, or else the
// tasks' own, apply again. It returns [ErrNotFound] if none of them is in effect, or
// [ErrMigrating] if a migration may still bring one.
func (s *Scheduler) ClearOverride(ctx context.Context, filter OverrideFilter) error {
	subject := overrideSubject{group: filter.Group, queue: filter.Queue}
	err := subject.check(ctx)
	if err == nil {
		err = s.changeOverrides(ctx, subject, "cleared", filter.removeFrom)
	}
	if err != nil {
		return fmt.Errorf("clear an override: %w", err)
	}
	return nil
}

func checkOverride(o *Override) error {
	var c validate.Errors
	switch {
	case o.Queue != "" && o.Limit != 0:
		c.Field("limit", "a queue can have only a rate", "limit its groups, or use the pods' --queue-limits")
	case o.Queue != "" && o.Hold:
		c.Field("hold", "a queue can have only a rate", "use belfry maintenance hold --queue")
	case o.Limit == 0 && o.Rate.IsZero() && !o.Hold:
		c.Field("rate", "the override has no setting", "set a rate, or a group's limit or hold")
	case o.Limit != 0:
		c.Within("limit", o.Limit, 1, jobdef.MaxGroupSlots)
	}
	if !o.Rate.IsZero() {
		jobdef.CheckRate(&c, "rate", o.Rate)
	}
	c.Add(validate.StorableTime("until", o.Until))
	c.Add(checkReason(o.Reason))
	return errors.Join(c...)
}

// settingsOf returns one stored override for each setting of o.
func settingsOf(o *Override, now clock.Micros, by string) (list []records.Override) {
	for _, setting := range []records.Override{{Limit: o.Limit}, {Rate: o.Rate}, {Hold: o.Hold}} {
		if setting == (records.Override{}) {
			continue
		}
		setting.Group = o.Group
		setting.Queue = o.Queue
		setting.Until = o.Until
		setting.Reason = o.Reason
		setting.Since = now.Time()
		setting.By = by
		list = append(list, setting)
	}
	return list
}

func (f *OverrideFilter) selects(o *records.Override) bool {
	all := !f.Limit && !f.Rate && !f.Hold
	named := f.Limit && o.Limit > 0 || f.Rate && !o.Rate.IsZero() || f.Hold && o.Hold
	return o.Group == f.Group && o.Queue == f.Queue && (all || named)
}

func (f *OverrideFilter) removeFrom(list *records.Overrides, now clock.Micros) (detail string, err error) {
	removed := list.End(f.selects, now)
	if len(removed) == 0 {
		return "", fmt.Errorf("override %w; belfry maintenance status lists those in effect", records.ErrNoEntry)
	}
	return describeSettings(removed), nil
}

func describeSettings(list []records.Override) string {
	return strings.Join(format.ConvertAll(list, func(o records.Override) string { return o.Setting() }), ", ")
}

// An overrideSubject is a group or a queue.
type overrideSubject struct{ group, queue string }

// check validates the subject, and checks that the caller may change its overrides.
func (t overrideSubject) check(ctx context.Context) error {
	var c validate.Errors
	switch {
	case (t.group == "") == (t.queue == ""):
		c.Field("group", "an override applies to either a group or a queue", "name exactly one of them")
	case t.queue != "":
		c.Name("queue", t.queue, validate.MaxName)
		if len(c) == 0 {
			return authz.RequireQueueAdmin(ctx, t.queue)
		}
	case !authz.Of(ctx).AllowsName(admintype.RoleOperator, t.group):
		return authz.Forbidden(ctx, admintype.RoleOperator, "the group %q", t.group)
	default:
		c.IDOf("group", t.group, validate.MaxName, validate.IDPunctuation)
	}
	return errors.Join(c...)
}

// An overridesChange changes the overrides that are in effect, and returns the detail for the audit log.
type overridesChange func(list *records.Overrides, now clock.Micros) (detail string, err error)

// changeOverrides stores and audits a change.
func (s *Scheduler) changeOverrides(ctx context.Context, subject overrideSubject, did string, change overridesChange) error {
	now, err := s.Now(ctx)
	if err != nil {
		return err
	}
	var detail string
	err = records.UpdateShared(ctx, s.client, keyspace.OverridesKey, func(list *records.Overrides) (err error) {
		list.DropEnded(clock.FromTime(now))
		detail, err = change(list, clock.FromTime(now))
		return err
	})
	if !storeio.Written(err) {
		return err
	}
	if subject.group == "" {
		return errors.Join(err, s.audit.Add(ctx, admintype.AuditQueue, subject.queue, did, detail))
	}
	return errors.Join(err, s.audit.Add(ctx, admintype.AuditGroup, subject.group, did, detail))
}

// overrideDetail returns the override's reason, followed by its settings and their end.
func overrideDetail(o *Override, settings []records.Override) string {
	terms := describeSettings(settings)
	if !o.Until.IsZero() {
		terms += ", until " + clock.SecondText(clock.FromTime(o.Until))
	}
	return audit.WithTerms(o.Reason, terms)
}
