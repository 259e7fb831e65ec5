package migrate

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/records"
)

// checkMaintenance warns of the holds and cordons that will be in effect after the migration.
func (m *migrator) checkMaintenance(ctx context.Context) error {
	handedOver := func(move *meta.Move) bool { return move.Outgoing() && move.Shared != 0 }
	switch { // a store that has handed over its holds has only an outdated copy
	case handedOver(m.sourceMove):
		return m.warnOfMaintenance(ctx, m.to)
	case handedOver(m.targetMove):
		return m.warnOfMaintenance(ctx, m.from)
	}
	return m.warnOfMaintenance(ctx, m.from, m.to)
}

// warnOfMaintenance replaces the plan's warnings about holds and cordons with those for the given
// stores.
func (m *migrator) warnOfMaintenance(ctx context.Context, stores ...*endpoint) error {
	var held []string
	var overrides records.Overrides
	for _, e := range stores {
		current, err := e.readMaintenance(ctx)
		if err != nil {
			return fmt.Errorf("read the holds: %w", err)
		}
		current.DropEnded(e.now())
		overrides.Put(current.Overrides...)
		for i := range current.Holds {
			held = append(held, holdWarning(&current.Holds[i]))
		}
		for _, c := range current.Cordons {
			held = append(held, fmt.Sprintf("pod %s stays cordoned in the target; "+
				"after the migration, run belfry maintenance uncordon %[1]s there", c.Pod))
		}
	}
	warnings, err := checkOverrides(overrides)
	if err != nil {
		return err
	}
	held = append(held, warnings...)

	others := slices.DeleteFunc(m.plan.Warnings, func(text string) bool { return slices.Contains(m.held, text) })
	slices.Sort(held)
	m.held = slices.Compact(held)
	m.plan.Warnings = slices.Concat(others, m.held)
	return nil
}

func holdWarning(h *records.Hold) string {
	subject, command := "the fleet", "belfry maintenance resume"
	if h.Queue != "" {
		subject = "the queue " + h.Queue
		command += " --queue " + h.Queue
	}
	until := ""
	if !h.Until.IsZero() {
		until = " until " + h.Until.UTC().Format(time.RFC3339)
	}
	return fmt.Sprintf("%s stays on hold in the target%s (%q), so its jobs do not start; after the migration, run %s there",
		subject, until, h.Reason, command)
}
