package jobdef

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/internal/fastjson"
)

// specFormat is the format number of the definitions that this build reads and writes. The number
// is omitted from the stored form while it is 1.
const specFormat = 1

// specJSON is the stored form of a definition. It holds the job in job-file format, the revision
// number and some metadata.
type specJSON struct {
	Format         int          `json:"fmt,omitempty"`
	Rev            uint64       `json:"rev"`
	Source         string       `json:"from,omitempty"`
	RemovedAt      clock.Micros `json:"out,omitempty"`
	Expires        bool         `json:"passes,omitempty"` // set only for one-off jobs; see Spec.Expires
	ExcludedDates  []string     `json:"off,omitempty"`    // excluded dates, copied from the job's calendars
	DebouncedSince clock.Micros `json:"first,omitempty"`
	JobJSON
	Newer  *newerJSON  `json:"newer,omitempty"`  // set if version 0.1.0 must not run the job
	Timing *timingJSON `json:"timing,omitempty"` // set if versions 0.2.0 and 0.3.0 must not read the job
}

// EncodeSpec returns the stored form of spec. It fails only for a payload or schedule that Validate
// rejects.
func EncodeSpec(spec *Spec) ([]byte, error) {
	v := specJSON{
		Rev:            spec.Rev,
		Source:         spec.Source,
		RemovedAt:      spec.RemovedAt,
		Expires:        spec.Expires && spec.Schedule.Fixed() != 0,
		ExcludedDates:  spec.Schedule.Exclusions().Texts(),
		DebouncedSince: spec.DebouncedSince,
		JobJSON:        spec.ToJSON(),
	}
	if spec.KeptFor() > OneOffRetention {
		v.Expires = false // older pods would remove the job after a week
	}
	if spec.Schedule == schedule.Manual() {
		v.Expires = false
		v.Schedule = schedule.StoredManual()
	}
	if spec.needsNewerTiming() {
		v.hideTiming()
	}
	if spec.NeedsLanePod() || spec.needsNewerTiming() {
		v.Handler += newerSuffix
	}
	runnable := spec.Handler != "" || !spec.Enqueued() // what remains of a deleted or discarded task has no handler
	if runnable && spec.needsNewerPod() {
		v.hideFromOldPods()
	}
	if runnable && spec.needsCurrentPod() {
		v.hideFromOldPods() // the second level hides the job from version 0.2.0
	}
	b, err := format.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("cannot encode the definition of job %s: %w", spec.ID, err)
	}
	return b, nil
}

// DecodeSpec decodes the result of EncodeSpec. It ignores unknown fields. It returns
// [errs.ErrFormat] if the definition has a newer format.
//
// A schedule that cannot be evaluated, for example because its time zone is unknown on this
// machine, is also an error. Otherwise the job would have no fire times and would appear to be
// finished.
func DecodeSpec(b []byte) (*Spec, error) {
	var v specJSON
	err := json.Unmarshal(b, &v)
	if f := laterFormat(b, v.Format, err); f > specFormat {
		return nil, fmt.Errorf("the job's definition has format version %d, but this build supports only versions up to %d: %w",
			f, specFormat, errs.ErrFormat)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot decode the job's definition: %w", err)
	}

	v.unhideTiming()
	hidden := v.unhide()
	job := v.job()
	if hidden != nil {
		return nil, fmt.Errorf("cannot decode the definition of job %s: %w", job.ID, hidden)
	}
	if job.ID == "" {
		return nil, fmt.Errorf("cannot decode the job's definition: %w", &fastjson.Error{
			Field: "id", Problem: "the field is missing",
			At: len(b),
		})
	}
	if job.Handler == "" && job.Enqueued() {
		job.Handler, _, _ = strings.Cut(job.ID, keyspace.TaskMark)
	}
	excluded, err := schedule.ParseExcludedDates(v.ExcludedDates)
	if err != nil {
		return nil, fmt.Errorf("cannot decode the excluded dates of job %s: %w", job.ID, err)
	}
	job.Schedule = job.Schedule.Kept().Excluding(excluded)

	s := NewSpec(job, v.Rev)
	s.Source = v.Source
	s.RemovedAt = v.RemovedAt
	s.DebouncedSince = v.DebouncedSince
	ownRetention := job.Retention != 0 && s.OneOff() != 0 // EncodeSpec clears Expires for a long retention
	s.Expires = v.Expires || ownRetention
	if err := s.Resolved.Err(); err != nil {
		return nil, fmt.Errorf("cannot decode the definition of job %s: %w", job.ID, err)
	}
	s.size = len(b)
	return s, nil
}

// laterFormat returns the format number stored in b. The arguments read and err are the result of
// decoding all of b. A newer format can change field types and make that decoding fail, so after an
// error laterFormat decodes the format field alone.
func laterFormat(b []byte, read int, err error) int {
	if err == nil {
		return read
	}
	var head struct {
		Format int `json:"fmt"`
	}
	if json.Unmarshal(b, &head) != nil {
		return 0
	}
	return head.Format
}
