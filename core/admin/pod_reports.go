package admin

import (
	"context"

	"github.com/belfry-io/belfry/core/admintype"
)

// ReportProblems makes the pod publish the result of problems with each heartbeat, as [core.Pod.Problems].
// Use it for faults with which the program keeps running, such as an invalid configuration file.
// The function must not block. Only the first 8 texts and 200 bytes of each are published.
func (c *Client) ReportProblems(problems func() []string) {
	c.Internals().Problems.Store(&problems)
}

// ReportArchive makes the pod publish the result of status with each heartbeat, as [core.Pod.Archive]. The
// function must not block. The Writer of package archive calls ReportArchive when it starts.
func (c *Client) ReportArchive(status func() admintype.ArchiveStatus) {
	c.Internals().Archive.Store(&status)
}

// ArchiveAudit makes the pod pass audit entries to keep before it removes them from the store. If
// keep returns an error, the entries stay. While any pod has such a function, the other pods remove
// no entries. Call ArchiveAudit before [core.Scheduler.Run].
func (c *Client) ArchiveAudit(keep func(context.Context, []admintype.AuditEntry) error) {
	c.audit.Keep = keep
}

// Backlogged reports whether the Scheduler is running, and tasks are waiting for its workers. It does
// not call the store.
func (c *Client) Backlogged() bool {
	pod := c.requests.Pod.Load()
	return pod != nil && pod.Status().Backlogged()
}
