package jobdef

import (
	"bytes"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"strings"

	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// SalvageSpec decodes a definition field by field, skipping the fields that cannot be decoded.
// The handler stays qualified, so that an export of the incomplete job cannot be imported.
func SalvageSpec(record *storetype.Record, rev uint64) *Spec {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(record.Spec, &fields)
	var v specJSON
	for name, value := range fields {
		_ = v.decode(format.MarshalPlain(map[string]json.RawMessage{name: value}))
	}
	v.Handler = revealHandler(v.Handler, v.Newer)
	job := Job(v.Job)
	job.ID = strings.TrimPrefix(record.Key, keyspace.JobPrefix)
	job.Schedule = jobtype.Schedule(schedule.Unsupported(revealScheduleText(fields)))
	return newSpec(&job, rev)
}

// specFacts holds the fields of a definition that a migration needs. Unlike a spec, they are cheap
// to decode, and they do not depend on the time zones that this machine knows.
type specFacts struct {
	Handler   string     `json:"handler"`
	Queue     string     `json:"queue"`
	Group     string     `json:"group"`
	EveryPod  string     `json:"every_pod"`
	OnSuccess []string   `json:"on_success"`
	OnFailure []string   `json:"on_failure"`
	OnEnd     []string   `json:"on_end"`
	Newer     *newerJSON `json:"newer"`
}

// MayHaveLinks reports false if a definition certainly has no group, downstream jobs or pod selector.
// It is much cheaper than FactsOf.
func MayHaveLinks(stored []byte) bool {
	has := func(field string) bool { return bytes.Contains(stored, []byte(field)) }
	return format.IsCompact(stored) || has(`"group"`) || has(`"every_pod"`) || has(`"on_`)
}

// FactsOf decodes only the job's ID and the fields in specFacts. The handler stays qualified.
func FactsOf(rec *storetype.Record) Job {
	if format.IsCompact(rec.Spec) {
		if spec, err := DecodeRecord(rec); err == nil {
			return Job{ID: spec.ID, Handler: spec.Handler, Queue: spec.Queue, Group: spec.Group}
		}
	}
	var f specFacts
	_ = json.Unmarshal(rec.Spec, &f) // a corrupt definition moves unchanged
	return Job{
		ID:        strings.TrimPrefix(rec.Key, keyspace.JobPrefix),
		Handler:   revealHandler(f.Handler, f.Newer),
		Queue:     f.Queue,
		Group:     f.Group,
		EveryPod:  f.EveryPod,
		OnSuccess: f.OnSuccess,
		OnFailure: f.OnFailure,
		OnEnd:     f.OnEnd,
	}
}

// DecodeOrdered decodes an ordered task even if it needs a feature that this build lacks, and returns
// nil for any other definition. The result may be incomplete, so it must not be run or stored.
func DecodeOrdered(rec *storetype.Record) *Spec {
	b := rec.Spec
	if format.IsCompact(b) {
		if spec, err := DecodeRecord(rec); err == nil && spec.Ordered {
			return spec
		}
		return nil
	}
	var v specJSON
	if v.decode(b) != nil || v.Format > specFormat || !v.Ordered {
		return nil
	}
	spec, _ := v.spec(len(b))
	return spec
}

// RepeatsUnsupported reports whether stored needs a feature that this build lacks, and otherwise
// is exactly the given job. That happens if the feature is in the payload. Storing the job again
// would only remove the list, and so expose the job to pods that cannot run it.
func RepeatsUnsupported(stored []byte, job *Job) bool {
	var v specJSON
	if jsonv2.Unmarshal(stored, &v, format.DurationsAsText, jsonv2.RejectUnknownMembers(true)) != nil || CheckFeatures(v.Needs) == nil {
		return false
	}
	spec, err := v.spec(len(stored))
	if err != nil {
		return false
	}
	if job.Revision == 0 {
		spec.Revision = 0
	}
	return spec.Equal(job)
}
