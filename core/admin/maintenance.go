package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/audit"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/internal/base/textutil"
)

// Maintenance lists the holds, cordons and overrides that are in effect.
type Maintenance struct {
	Holds   []admintype.Hold   `json:"holds"`
	Cordons []admintype.Cordon `json:"cordons"`

	// Overrides has one entry for each setting, sorted by group and queue. It omits the groups outside
	// the reader's [Access].
	Overrides []core.Override `json:"overrides,omitempty"`

	// Incomplete is set by [Client.Maintenance] while the store waits for a migration to bring the
	// holds and cordons of the old store, which are not listed.
	Incomplete bool `json:"incomplete,omitempty"`
}

// HoldStops reports whether the hold keeps the job from starting.
func HoldStops(h *admintype.Hold, job *core.Job) bool {
	return h.Covers(cmp.Or(job.Queue, core.DefaultQueue)) && (h.Strict || !job.IsMonitoring())
}

// maxMaintenance is the maximum number of holds and cordons together. It keeps them within one
// record.
const maxMaintenance = 60

// Maintenance returns the holds, cordons and overrides that are in effect. [core.Pod.Held] and
// [core.Pod.Cordoned] show which pods obey them.
func (c *Client) Maintenance(ctx context.Context) (Maintenance, error) {
	now, err := c.Now(ctx)
	var stored records.Maintenance
	var move *meta.Move
	if err == nil {
		stored, move, err = records.ReadMaintenance(ctx, c.client)
	}
	if err != nil {
		return Maintenance{}, fmt.Errorf("read the maintenance state: %w", err)
	}
	stored.DropEnded(clock.FromTime(now))
	m := publicMaintenance(stored, authz.Of(ctx))
	return Maintenance{
		Holds:      append([]admintype.Hold{}, m.Holds...),
		Cordons:    append([]admintype.Cordon{}, m.Cordons...),
		Overrides:  m.Overrides,
		Incomplete: move.AwaitsShared(),
	}, nil
}

// Hold starts a hold, or replaces the hold on the same queue and keeps its Since. It returns
// [core.ErrExists] if that hold ends later. Pods usually obey a hold within a second.
func (c *Client) Hold(ctx context.Context, h admintype.Hold) error {
	var invalid validate.Errors
	if h.Queue != "" {
		invalid.Name("queue", h.Queue, validate.MaxName)
	}
	invalid.Add(validate.StorableTime("until", h.Until))
	if h.Reason == "" || len(h.Reason) > validate.MaxReason {
		invalid.Field("reason", fmt.Sprintf("the text has %d bytes", len(h.Reason)),
			fmt.Sprintf("give a reason of at most %d bytes", validate.MaxReason))
	}

	return c.changeMaintenance(ctx, admintype.AuditMaintenance, h.Queue, "held", holdDetail(&h), func(m *records.Maintenance, now clock.Micros) error {
		h := records.Hold(h)
		if err := validate.CheckEndsInFuture(h.Until, now); err != nil {
			return err
		}
		for _, old := range m.Holds {
			if old.Queue == h.Queue && records.Shortens(h.Until, old.Until) {
				return records.ErrLongerHold(old.Until, old.By, old.Reason)
			}
		}
		h.By = authz.ActorOf(ctx)
		m.PutHold(h, now)
		return errors.Join(invalid...)
	})
}

// EndHold ends the hold on a queue, or the hold on the whole fleet if queue is empty. It returns
// [core.ErrNotFound] if there is no such hold, or [core.ErrMigrating] if a migration may still bring one.
func (c *Client) EndHold(ctx context.Context, queue string) error {
	return c.changeMaintenance(ctx, admintype.AuditMaintenance, queue, "resumed", "", func(m *records.Maintenance, now clock.Micros) error {
		matches := func(h records.Hold) bool { return h.Queue == queue }
		i := slices.IndexFunc(m.Holds, matches)
		if i >= 0 {
			m.Remember(&m.Holds[i], now.Time())
		}
		return removeOne(&m.Holds, "hold", matches)
	})
}

// Cordon cordons the pods with the given name. It returns [core.ErrNotFound] if no such pod is running.
func (c *Client) Cordon(ctx context.Context, pod, reason string) error {
	pods, err := c.Pods(ctx)
	if err != nil {
		return err
	}
	reason = textutil.Head(reason, validate.MaxReason)
	return c.changeMaintenance(ctx, admintype.AuditPod, pod, "cordoned", reason, func(m *records.Maintenance, now clock.Micros) error {
		if !slices.ContainsFunc(pods, func(p core.Pod) bool { return p.Name == pod }) {
			return fmt.Errorf("pod %q %w; belfry pods lists the names", pod, core.ErrNotFound)
		}
		next := admintype.Cordon{Pod: pod, Reason: reason, Since: now.Time(), By: authz.ActorOf(ctx)}
		m.Cordons = append(slices.DeleteFunc(m.Cordons, func(old admintype.Cordon) bool { return old.Pod == pod }), next)
		return nil
	})
}

// Uncordon lets the pods with the given name start runs again. It returns [core.ErrNotFound] if they are
// not cordoned, or [core.ErrMigrating] if a migration may still bring their cordon.
func (c *Client) Uncordon(ctx context.Context, pod string) error {
	return c.changeMaintenance(ctx, admintype.AuditPod, pod, "uncordoned", "", func(m *records.Maintenance, _ clock.Micros) error {
		return removeOne(&m.Cordons, "cordon", func(old admintype.Cordon) bool { return old.Pod == pod })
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
func (c *Client) changeMaintenance(ctx context.Context, kind, name, did, detail string, change func(*records.Maintenance, clock.Micros) error) error {
	denied := authz.RequireAdmin(ctx)
	if kind == admintype.AuditMaintenance && name != "" {
		denied = authz.RequireQueueAdmin(ctx, name)
	}
	if denied != nil {
		return denied
	}

	now, err := c.Now(ctx)
	if err != nil {
		return err
	}
	err = records.UpdateShared(ctx, c.client, keyspace.MaintenanceKey, func(m *records.Maintenance) error {
		m.DropEnded(clock.FromTime(now))
		if err := change(m, clock.FromTime(now)); err != nil {
			return err
		}
		if len(m.Holds)+len(m.Cordons) <= maxMaintenance {
			return nil
		}
		return &core.FieldError{
			Field:   "maintenance",
			Problem: fmt.Sprintf("there are already %d holds and cordons", maxMaintenance),
			Remedy:  "end some of them, or hold the whole fleet",
		}
	})
	if !storeio.Written(err) {
		return err
	}
	return errors.Join(err, c.audit.Add(ctx, kind, name, did, detail))
}

// holdDetail returns the hold's reason, followed by its end and strictness if it has them.
func holdDetail(h *admintype.Hold) string {
	var terms []string
	if h.Strict {
		terms = append(terms, "strict")
	}
	if !h.Until.IsZero() {
		terms = append(terms, "until "+clock.SecondText(clock.FromTime(h.Until)))
	}
	return audit.WithTerms(h.Reason, strings.Join(terms, ", "))
}

func publicMaintenance(m records.Maintenance, access authz.Access) Maintenance {
	return Maintenance{
		Holds:     format.ConvertAll(m.Holds, func(h records.Hold) admintype.Hold { return admintype.Hold(h) }),
		Cordons:   format.ConvertAll(m.Cordons, func(c admintype.Cordon) admintype.Cordon { return c }),
		Overrides: authz.VisibleOverrides(m.Overrides, access),
	}
}
