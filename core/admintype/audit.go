package admintype

import (
	"encoding/json"
	"time"

	"github.com/belfry-io/belfry/core/jobtype"
)

// Values of [AuditEntry.Kind].
const (
	AuditJob         = "job"
	AuditCalendar    = "calendar"
	AuditToken       = "token"
	AuditMaintenance = "maintenance"
	AuditPod         = "pod"
	AuditGroup       = "group"   // an [Override] of a group
	AuditQueue       = "queue"   // an [Override] of a queue
	AuditTasks       = "tasks"   // a change of many tasks; the name is their queue, if the filter names one
	AuditBackend     = "backend" // a restore, a finished or abandoned migration, a finished upgrade, or a forgotten archive
)

// An AuditEntry records one change, and who made it. See admin.Client.Audit.
type AuditEntry struct {
	ID     string    `json:"id"`
	Time   time.Time `json:"time"`
	By     string    `json:"by"`
	Kind   string    `json:"kind"`
	Name   string    `json:"name"`             // job ID, or name of the calendar, token, group, queue or pod
	Did    string    `json:"did"`              // for a job, one of the values of [jobtype.Act.Did]
	Detail string    `json:"detail,omitempty"` // for example, the reason for a pause, or the fire time and parameter values of a run

	// The queue and the handler of a job after the change, or before its deletion.
	Queue   string `json:"queue,omitempty"`
	Handler string `json:"handler,omitempty"`

	Paused *jobtype.Paused `json:"paused,omitempty"` // the pause of a deleted job

	// Before and After hold the definitions in JSON if a job was created, edited or deleted. After
	// is omitted if the two definitions exceed 1 MiB together.
	Before json.RawMessage `json:"before,omitempty"`
	After  json.RawMessage `json:"after,omitempty"`

	Changes []FieldChange `json:"changes,omitempty"` // the difference between Before and After, if both are set

	// Source is the job file or set that declared the job after the change, or before its deletion.
	Source string `json:"-"`
}

// A FieldChange is one difference between two job definitions. The values are JSON, or empty if the
// field is not set.
type FieldChange struct {
	Field string `json:"field"` // such as "schedule" or "retry.max"
	Old   string `json:"old"`
	New   string `json:"new"`
}

// An AuditQuery filters the entries that admin.Client.Audit returns. Empty fields apply no filter.
type AuditQuery struct {
	Job   string
	By    string
	Edits bool      // only entries that created, edited or deleted a job
	Since time.Time // only entries at or after this time
	Until time.Time // only entries before this time
	Limit int
}

// Matches reports whether the query selects the entry.
func (q *AuditQuery) Matches(e *AuditEntry) bool {
	switch {
	case e.ID == "":
		return false
	case q.Job != "" && !e.isAboutJob(q.Job):
		return false
	case q.By != "" && q.By != e.By:
		return false
	case q.Edits && !e.IsEdit():
		return false
	case e.Time.Before(q.Since):
		return false
	}
	return q.Until.IsZero() || e.Time.Before(q.Until)
}

// IsEdit reports whether the entry has created, edited or deleted a job.
func (e *AuditEntry) IsEdit() bool { return e.Before != nil || e.After != nil }

func (e *AuditEntry) isAboutJob(id string) bool {
	return e.Kind == AuditJob && e.Name == id
}
