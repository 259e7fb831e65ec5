package jobdef

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"fmt"
	"strings"
	"unique"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/fastjson"
	"github.com/belfry-io/belfry/internal/base/jobsource"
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
	Origin         string       `json:"origin,omitempty"` // the end of Spec.Source, which version 0.6.0 does not know
	RemovedAt      clock.Micros `json:"out,omitempty"`
	Expires        bool         `json:"passes,omitempty"` // set only for one-off jobs; see Spec.Expires
	ExcludedDates  []string     `json:"off,omitempty"`    // excluded dates, copied from the job's calendars
	DebouncedSince clock.Micros `json:"first,omitempty"`
	KeyFire        clock.Micros `json:"key_fire,omitempty"`
	jobtype.Job
	Newer  *newerJSON  `json:"newer,omitempty"`  // see reveal and markLinks
	Timing *timingJSON `json:"timing,omitempty"` // see reveal

	Needs      []string `json:"needs,omitempty"`     // see Spec.Needs
	NeedsDates []string `json:"needs_off,omitempty"` // replaces ExcludedDates if Needs is set
}

func (v *specJSON) decode(b []byte) error { return jsonv2.Unmarshal(b, v, format.DurationsAsText) }

// EncodeSpec returns the JSON form of spec. It fails only for a payload or schedule that Validate
// rejects.
func EncodeSpec(spec *Spec) ([]byte, error) {
	spec = spec.AsStored()
	v := specJSON{
		Rev:            spec.Rev,
		RemovedAt:      spec.RemovedAt,
		Expires:        spec.Expires && spec.FireSchedule().Fixed() != 0,
		ExcludedDates:  spec.FireSchedule().Exclusions().Texts(),
		DebouncedSince: spec.DebouncedSince,
		KeyFire:        spec.KeyFire,
		Job:            spec.ForJSON(),
	}
	v.Source, v.Origin = jobsource.Split(spec.Source)
	if spec.KeptFor() > OneOffRetention {
		v.Expires = false // the retention implies it
	}
	if spec.FireSchedule() == schedule.Manual() {
		v.Expires = false
		v.Schedule = jobtype.Schedule(schedule.StoredManual())
	}
	v.setNeeds(spec.Needs)
	v.markLinks()
	b, err := jsonv2.Marshal(&v, format.DurationsAsText, jsontext.EscapeForHTML(false))
	if err != nil {
		return nil, fmt.Errorf("cannot encode the definition of job %s: %w", spec.ID, err)
	}
	return b, nil
}

// setNeeds stores the features that the definition needs. The qualified handler names them to a build
// that decodes only a part of the definition; see SalvageSpec and FactsOf. Version 0.6.0 reads the
// excluded dates of such a definition only from "needs_off".
func (v *specJSON) setNeeds(needs []string) {
	if len(needs) == 0 {
		return
	}
	v.Needs = needs
	v.Handler = qualify(v.Handler, needs...)
	v.NeedsDates, v.ExcludedDates = v.ExcludedDates, nil
}

// markLinks repeats the handler in "newer" if the job has a group, downstream jobs or a pod selector.
// A migration by version 0.6.0 reads those fields only from a definition that has this one.
func (v *specJSON) markLinks() {
	if job := (*Job)(&v.Job); job.Group != "" || job.EveryPod != "" || job.HasDownstream() {
		v.Newer = &newerJSON{Handler: v.Handler}
	}
}

// DecodeSpec decodes the result of EncodeSpec. It ignores unknown fields. It returns
// [errs.ErrFormat] if the definition has a newer format or needs a feature that this build lacks.
//
// A schedule that cannot be evaluated, for example because its time zone is unknown on this
// machine, is also an error. Otherwise the job would have no fire times and would appear to be
// finished.
func DecodeSpec(b []byte) (*Spec, error) {
	var v specJSON
	err := v.decode(b)
	head := specHead{Format: v.Format, Needs: v.Needs}
	if err != nil {
		head = headOf(b) // a newer version may have changed the other fields
	}
	if err := head.check(); err != nil {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("cannot decode the job's definition: %w", err)
	}
	return v.spec(len(b))
}

// spec converts a stored form of the given size in bytes.
func (v *specJSON) spec(size int) (*Spec, error) {
	if err := v.reveal(); err != nil {
		return nil, fmt.Errorf("cannot decode the definition of job %s: %w", v.ID, err)
	}
	job := Job(v.Job)
	if job.ID == "" {
		return nil, fmt.Errorf("cannot decode the job's definition: %w", &fastjson.Error{
			Field: "id", Problem: "the field is missing",
			At: size,
		})
	}
	if job.Handler == "" && job.Enqueued() {
		job.Handler, _, _ = strings.Cut(job.ID, keyspace.TaskMark)
	}
	// A pod looks up these names several times for each run, and a shared copy stays in the CPU's cache.
	job.Handler = unique.Make(job.Handler).Value()
	job.Queue = unique.Make(job.Queue).Value()

	excluded, err := schedule.ParseExcludedDates(v.ExcludedDates)
	if err != nil {
		return nil, fmt.Errorf("cannot decode the excluded dates of job %s: %w", job.ID, err)
	}
	job.Schedule = jobtype.Schedule(job.FireSchedule().Kept().Excluding(excluded))

	s := newSpec(&job, v.Rev)
	s.Needs = v.Needs
	s.Source = jobsource.Join(v.Source, v.Origin)
	s.RemovedAt = v.RemovedAt
	s.DebouncedSince = v.DebouncedSince
	s.KeyFire = v.KeyFire
	ownRetention := job.Retention != 0 && s.OneOff() != 0 // EncodeSpec clears Expires for a long retention
	s.Expires = v.Expires || ownRetention
	if err := s.Resolved.Err(); err != nil {
		return nil, fmt.Errorf("cannot decode the definition of job %s: %w", job.ID, err)
	}
	s.size = size
	s.upgrade()
	return s, nil
}

// specHead holds the fields that decide whether this build may read the rest of a definition.
type specHead struct {
	Format int      `json:"fmt"`
	Needs  []string `json:"needs"`
}

func headOf(b []byte) (head specHead) {
	_ = json.Unmarshal(b, &head) // a corrupt definition is not a newer one
	return head
}

func (h specHead) check() error {
	if h.Format > specFormat {
		return fmt.Errorf("the job's definition has format version %d, but this build supports only versions up to %d: %w",
			h.Format, specFormat, errs.ErrFormat)
	}
	return CheckFeatures(h.Needs)
}
