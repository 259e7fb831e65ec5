package core

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/step"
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

// An AuditEntry records one change, and who made it. See [Scheduler.Audit].
type AuditEntry struct {
	ID     string    `json:"id"`
	Time   time.Time `json:"time"`
	By     string    `json:"by"`
	Kind   string    `json:"kind"`
	Name   string    `json:"name"`             // job ID, or name of the calendar, token, group, queue or pod
	Did    string    `json:"did"`              // for a job, one of the values of [Act.Did]
	Detail string    `json:"detail,omitempty"` // for example, the reason for a pause, or the fire time and parameter values of a run

	// The queue and the handler of a job after the change, or before its deletion.
	Queue   string `json:"queue,omitempty"`
	Handler string `json:"handler,omitempty"`

	Paused *Paused `json:"paused,omitempty"` // the pause of a deleted job

	// Before and After hold the definitions in JSON if a job was created, edited or deleted. After
	// is omitted if the two definitions exceed 1 MiB together.
	Before json.RawMessage `json:"before,omitempty"`
	After  json.RawMessage `json:"after,omitempty"`

	Changes []FieldChange `json:"changes,omitempty"` // the difference between Before and After, if both are set

	// Source is the job file or set that declared the job after the change, or before its deletion.
	Source string `json:"-"`
}

// A storedAudit is the State of an entry's record. Unlike the JSON of an AuditEntry, it includes
// the source.
type storedAudit struct {
	AuditEntry

	Source string `json:"source,omitempty"`
}

// A FieldChange is one difference between two job definitions. The values are JSON, or empty if the
// field is not set.
type FieldChange struct {
	Field string `json:"field"` // such as "schedule" or "retry.max"
	Old   string `json:"old"`
	New   string `json:"new"`
}

// Each entry is a record (R35). Its key starts with the subject, so that one job's entries are
// adjacent. It is also in the keyspace.AuditQueue of the due index, where newer entries have
// earlier times.
const (
	auditMark  = "\x01" // ends the subject, and sorts before every character of an ID
	auditEpoch = clock.Micros(1) << 52

	auditRetention  = 90 * clock.Day
	maxAuditEdits   = 50  // edits that are kept for each job; the same number of other operations is kept
	maxAuditCreated = 100 // a batch that creates more jobs gets one entry for all of them
)

func auditSubject(kind, name string) string {
	if kind != AuditJob {
		name = keyspace.TaskMark + kind + "/" + name
	}
	return keyspace.AuditPrefix + name + auditMark
}

func (e *AuditEntry) isEdit() bool { return e.Before != nil || e.After != nil }

func (e *AuditEntry) isAboutJob(id string) bool { return e.Kind == AuditJob && e.Name == id }

// record returns the stored form of e.
func (e *AuditEntry) record() Record {
	class := "o"
	if e.isEdit() {
		class = "e"
	}
	rec := Record{
		Key:   auditSubject(e.Kind, e.Name) + class + e.ID,
		Queue: keyspace.AuditQueue,
		Due:   (auditEpoch - clock.FromTime(e.Time)).Time(),
	}
	if e.isEdit() {
		rec.Spec = slices.Concat(e.Before, []byte{'\n'}, e.After)
		if len(rec.Spec) > MaxSpec {
			rec.Spec = e.Before
		}
	}
	head := storedAudit{*e, e.Source}
	head.Before = nil
	head.After = nil
	rec.State = records.EncodeShared(head)
	return rec
}

// decodeAudit is the inverse of record. The entry has no ID if the record does not exist.
func decodeAudit(rec *Record, move *meta.Move) (AuditEntry, error) {
	stored, err := records.DecodeShared[storedAudit](rec, move)
	e := stored.AuditEntry
	e.Source = stored.Source
	before, after, _ := bytes.Cut(rec.Spec, []byte{'\n'})
	if len(before) > 0 {
		e.Before = before
	}
	if len(after) > 0 {
		e.After = after
	}
	if e.Before != nil && e.After != nil {
		e.Changes = diffJSON("", e.Before, e.After)
	}
	return e, err
}

// diffJSON compares two JSON values, and descends into objects.
func diffJSON(field string, a, b json.RawMessage) (changes []FieldChange) {
	if bytes.Equal(a, b) {
		return nil
	}
	before, wasObject := membersOf(a)
	after, isObject := membersOf(b)
	if !wasObject || !isObject {
		return []FieldChange{{field, string(a), string(b)}}
	}

	names := maps.Clone(before)
	maps.Copy(names, after)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		path := strings.TrimPrefix(field+"."+name, ".")
		changes = append(changes, diffJSON(path, before[name], after[name])...)
	}
	if changes == nil { // only the order of the members differs, or an object is empty
		return []FieldChange{{field, string(a), string(b)}}
	}
	return changes
}

// membersOf decodes a JSON object. A missing value counts as an empty object.
func membersOf(value json.RawMessage) (members map[string]json.RawMessage, isObject bool) {
	members = map[string]json.RawMessage{}
	if value == nil {
		return members, true
	}
	isObject = bytes.HasPrefix(value, []byte("{")) && json.Unmarshal(value, &members) == nil
	return members, isObject
}

// Visible reports whether the [Access] of ctx may read the entry.
func (e *AuditEntry) Visible(ctx context.Context) bool {
	a := accessOf(ctx)
	switch {
	case e.Kind == AuditToken:
		return a.AllowsAll(RoleAdmin)
	case e.Kind == AuditGroup:
		return a.allowsName(RoleViewer, e.Name)
	case e.Kind == AuditTasks:
		return a.AllowsQueue(RoleViewer, e.Name)
	case e.Kind != AuditJob || a.AllowsAll(RoleViewer):
		return a.Allows(RoleViewer)
	case e.Before != nil:
		old := jobdef.FactsOf(&Record{Key: e.Name, Spec: e.Before})
		if !a.allowsJob(RoleViewer, &jobdef.Job{ID: e.Name, Queue: old.Queue, Handler: old.Handler}) {
			return false
		}
	}
	return a.allowsJob(RoleViewer, &jobdef.Job{ID: e.Name, Queue: e.Queue, Handler: e.Handler})
}

// auditEntry returns the entry for the request's latest state transition, or nil if it needs none.
// Tasks are not audited, so that they cost no further write.
func (req *request) auditEntry(env *step.Env) *AuditEntry {
	if req.effects.Action == "" {
		return nil
	}
	event := &req.events[0]
	spec := req.effects.SpecOr(req.spec)
	entry := &AuditEntry{
		Time:   env.Now.Time(),
		By:     env.Actor,
		Kind:   AuditJob,
		Name:   req.id,
		Did:    req.effects.Action,
		Detail: limitDetail(cmp.Or(req.effects.Params.String(), eventDetail(event))),
	}

	existed := req.spec != nil && req.state.Mode != step.ModeDeleted
	switch {
	case event.Once:
		entry.Name = spec.Labels[LabelRunOf]
		entry.Detail = "with another payload"
	case spec.IsTask():
		return nil
	case event.Type == step.EventDelete:
		spec = req.spec
		pauseEnded := req.state.Until != 0 && req.state.Until <= env.Now
		if req.state.Mode == step.ModePaused && !pauseEnded {
			entry.Paused = &Paused{Reason: req.state.PauseReason, Until: req.state.Until.Time()}
		}
		entry.Before, _ = format.Marshal(spec.Job) // an unreadable job has no definition to restore
	case event.Type == step.EventPut:
		entry.After, _ = format.Marshal(spec.Job)
		if existed {
			entry.Before, _ = format.Marshal(req.spec.Job)
		}
	case req.effects.Fire != 0 || event.Fire != 0:
		fire := max(req.effects.Fire, event.Fire).Time().Format(clock.TimeLayout)
		entry.Detail = strings.TrimSuffix(fire+": "+entry.Detail, ": ")
	}

	if event.Type == step.EventPut && existed && bytes.Equal(entry.Before, entry.After) {
		if req.next.Mode == req.state.Mode {
			return nil
		}
		entry.Did = "paused"
		entry.Before = nil
		entry.After = nil
	}

	entry.Queue = spec.QueueName()
	entry.Handler = spec.HandlerName()
	entry.Source = spec.Source
	return entry
}
