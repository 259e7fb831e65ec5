package core

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/fleet"
)

const (
	auditTrimDelay    = time.Minute // how long after a new entry the log is trimmed
	auditTrimInterval = time.Hour   // how often the log is trimmed otherwise
)

// auditDuty keeps the audit log within its limits (R35). A pod with an archive comes first, because
// any other pod would discard the entries.
func (h *podHost) auditDuty() duty.Duty {
	hasArchive := func(info *fleet.Info) bool { return info.ArchivesAudit }
	anyPod := func(*fleet.Info) bool { return true }
	since := h.scheduler.clock.StoreTime() - clock.Day
	trim := func(ctx context.Context) time.Duration {
		now := h.scheduler.clock.StoreTime()
		if !h.pod.Status().Move().HasAllJobs() {
			return duty.AfterInterval
		}
		if err := h.scheduler.audit.Trim(ctx, since, now); err == nil { // after an error, the next round covers the same entries
			since = now - clock.Minute
		}
		return duty.AfterInterval
	}
	return duty.Duty{
		On:        duty.OnePod(hasArchive, anyPod),
		Interval:  auditTrimInterval,
		Wake:      h.auditAdded,
		WakeDelay: auditTrimDelay,
		Run:       trim,
	}
}
