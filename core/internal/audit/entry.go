package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/storetype"
)

// A storedAudit is the State of an entry's record. Unlike the JSON of an AuditEntry, it includes
// the source.
type storedAudit struct {
	admintype.AuditEntry

	Source string `json:"source,omitempty"`
}

// Each entry is a record (R35). Its key starts with the subject, so that one job's entries are
// adjacent. It is also in the keyspace.AuditQueue of the due index, where newer entries have
// earlier times.
const (
	auditMark  = "\x01" // ends the subject, and sorts before every character of an ID
	auditEpoch = clock.Micros(1) << 52

	auditRetention  = 90 * clock.Day
	maxAuditEdits   = 50  // edits that are kept for each job; the same number of other operations is kept
	MaxAuditCreated = 100 // a batch that creates more jobs gets one entry for all of them
)

func auditSubject(kind, name string) string {
	if kind != admintype.AuditJob {
		name = keyspace.TaskMark + kind + "/" + name
	}
	return keyspace.AuditPrefix + name + auditMark
}

// recordOf returns the stored form of e.
func recordOf(e *admintype.AuditEntry) storetype.Record {
	class := "o"
	if e.IsEdit() {
		class = "e"
	}
	rec := storetype.Record{
		Key:   auditSubject(e.Kind, e.Name) + class + e.ID,
		Queue: keyspace.AuditQueue,
		Due:   (auditEpoch - clock.FromTime(e.Time)).Time(),
	}
	if e.IsEdit() {
		rec.Spec = slices.Concat(e.Before, []byte{'\n'}, e.After)
		if len(rec.Spec) > storetype.MaxSpec {
			rec.Spec = e.Before
		}
	}
	head := storedAudit{*e, e.Source}
	head.Before = nil
	head.After = nil
	rec.State = records.EncodeShared(head)
	return rec
}

// decodeAudit is the inverse of recordOf. The entry has no ID if the record does not exist.
func decodeAudit(rec *storetype.Record, move *meta.Move) (admintype.AuditEntry, error) {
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
func diffJSON(field string, a, b json.RawMessage) (changes []admintype.FieldChange) {
	if bytes.Equal(a, b) {
		return nil
	}
	before, wasObject := membersOf(a)
	after, isObject := membersOf(b)
	if !wasObject || !isObject {
		return []admintype.FieldChange{{Field: field, Old: string(a), New: string(b)}}
	}

	names := maps.Clone(before)
	maps.Copy(names, after)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		path := strings.TrimPrefix(field+"."+name, ".")
		changes = append(changes, diffJSON(path, before[name], after[name])...)
	}
	if changes == nil { // only the order of the members differs, or an object is empty
		return []admintype.FieldChange{{Field: field, Old: string(a), New: string(b)}}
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

// Visible reports whether the access of ctx may read the entry.
func Visible(ctx context.Context, e *admintype.AuditEntry) bool {
	a := authz.Of(ctx)
	switch {
	case e.Kind == admintype.AuditToken:
		return a.AllowsAll(admintype.RoleAdmin)
	case e.Kind == admintype.AuditGroup:
		return a.AllowsName(admintype.RoleViewer, e.Name)
	case e.Kind == admintype.AuditTasks:
		return a.AllowsQueue(admintype.RoleViewer, e.Name)
	case e.Kind != admintype.AuditJob || a.AllowsAll(admintype.RoleViewer):
		return a.Allows(admintype.RoleViewer)
	case e.Before != nil:
		old := jobdef.FactsOf(&storetype.Record{Key: e.Name, Spec: e.Before})
		if !a.AllowsJob(admintype.RoleViewer, &jobdef.Job{ID: e.Name, Queue: old.Queue, Handler: old.Handler}) {
			return false
		}
	}
	return a.AllowsJob(admintype.RoleViewer, &jobdef.Job{ID: e.Name, Queue: e.Queue, Handler: e.Handler})
}
