package evidence

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
)

// An Execution is one line of the execution log. It records that a handler ran from Start to End.
// Both times come from the pod's clock. The log stores all times in UTC, in RFC 3339 format with up
// to nanosecond precision.
type Execution struct {
	Job     string    `json:"job"`
	Fire    time.Time `json:"fire"`             // Job and Fire together identify the trigger
	Start   time.Time `json:"start"`            // when the handler started
	End     time.Time `json:"end"`              // just before the line was written
	Pod     string    `json:"pod"`              // pod name; need not be unique
	Session string    `json:"session"`          // session ID; unique
	Attempt int       `json:"attempt"`          // starts at 1
	Token   uint64    `json:"token"`            // the fencing token of the claim; at least 1
	Nominal time.Time `json:"nominal,omitzero"` // for manual triggers only: the fire time that the trigger represents
}

func (e Execution) utc() Execution {
	e.Fire, e.Start, e.End = e.Fire.UTC(), e.Start.UTC(), e.End.UTC()
	e.Nominal = e.Nominal.UTC()
	return e
}

func (e *Execution) validate() error {
	switch {
	case e.Job == "":
		return errors.New(`"job" is missing`)
	case e.Session == "":
		return errors.New(`"session" is missing`)
	case e.Fire.IsZero():
		return errors.New(`"fire" is missing`)
	case e.Start.IsZero():
		return errors.New(`"start" is missing`)
	case e.End.IsZero():
		return errors.New(`"end" is missing`)
	case e.Attempt < 1:
		return fmt.Errorf(`"attempt" is missing or invalid (%d); it must be at least 1`, e.Attempt)
	case e.Token < 1:
		return errors.New(`"token" is missing or 0`)
	}
	return nil
}

// decodeExecution parses one line of the log. It ignores unknown fields so that the format can be
// extended.
func decodeExecution(line []byte) (Execution, error) {
	var e Execution
	if err := json.Unmarshal(line, &e); err != nil {
		return Execution{}, fmt.Errorf("decode execution: %w", err)
	}
	if err := e.validate(); err != nil {
		return Execution{}, fmt.Errorf("decode execution: %w", err)
	}
	return e.utc(), nil
}

// A Run describes a test run. It lists the jobs and the times at which they are expected to fire.
// It is stored in jobs.json.
type Run struct {
	ID      string    `json:"run"`            // identifies the test run; used in a file name
	Started time.Time `json:"started"`        // determines the order of the test runs in a directory
	Pods    int       `json:"pods,omitempty"` // number of participating pods; 0 if not known in advance
	Jobs    []Job     `json:"jobs"`
}

// A Job describes when one job in a test run is expected to fire. The expected fire times are the
// times that match Schedule in the range [From, To], including both ends.
type Job struct {
	Job      string    `json:"job"`
	Schedule string    `json:"schedule"` // the text form of [core.Schedule]
	From     time.Time `json:"from"`
	To       time.Time `json:"to"`

	// Attempts limits how many times the job may be tried for one fire time. A value of 1 means
	// that the job is never retried, even if the pod that is running it dies. A value of 0 means no
	// limit.
	Attempts int `json:"attempts,omitempty"`
}

func decodeRun(data []byte) (Run, error) {
	var r Run
	if err := json.Unmarshal(data, &r); err != nil {
		return Run{}, fmt.Errorf("decode run: %w", err)
	}
	if err := r.validate(); err != nil {
		return Run{}, fmt.Errorf("decode run: %w", err)
	}
	return r.utc(), nil
}

func (r Run) utc() Run {
	r.Started = r.Started.UTC()
	jobs := make([]Job, len(r.Jobs))
	for i, j := range r.Jobs {
		j.From, j.To = j.From.UTC(), j.To.UTC()
		jobs[i] = j
	}
	r.Jobs = jobs
	return r
}

func (r *Run) validate() error {
	if r.ID == "" {
		return errors.New(`"run" is missing`)
	}
	if r.Started.IsZero() {
		return fmt.Errorf(`run %q: "started" is missing`, r.ID)
	}
	if r.Pods < 0 {
		return fmt.Errorf(`run %q: "pods" is %d, which is not a valid number of pods`, r.ID, r.Pods)
	}
	seen := make(map[string]bool, len(r.Jobs))
	for i := range r.Jobs {
		j := &r.Jobs[i]
		if err := j.validate(); err != nil {
			return fmt.Errorf("run %q: job %q: %w", r.ID, j.Job, err)
		}
		if seen[j.Job] {
			return fmt.Errorf("run %q: job %q is listed twice", r.ID, j.Job)
		}
		seen[j.Job] = true
	}
	return nil
}

func (j *Job) validate() error {
	switch {
	case j.Job == "":
		return errors.New(`"job" is missing`)
	case j.From.IsZero() || j.To.IsZero():
		return errors.New(`"from" or "to" is missing`)
	case j.To.Before(j.From):
		return fmt.Errorf(`the "to" time (%s) is before the "from" time (%s)`, stamp(j.To), stamp(j.From))
	case j.Attempts < 0:
		return fmt.Errorf(`"attempts" is %d`, j.Attempts)
	}
	_, err := j.schedule()
	return err
}

func (j *Job) schedule() (core.Schedule, error) {
	s, err := core.ParseSchedule(j.Schedule)
	if err != nil {
		return core.Schedule{}, fmt.Errorf("parse schedule %q: %w", j.Schedule, err)
	}
	s = s.For(j.Job)
	if err := s.Err(); err != nil {
		return core.Schedule{}, fmt.Errorf("parse schedule %q: %w", j.Schedule, err)
	}
	return s, nil
}

// begin returns the earliest instant that can belong to the test run.
func (r *Run) begin() time.Time {
	first := r.Started
	for _, j := range r.Jobs {
		if j.From.Before(first) {
			first = j.From
		}
	}
	return first
}

// end returns the latest fire time that can belong to the test run.
func (r *Run) end() time.Time {
	last := r.Started
	for _, j := range r.Jobs {
		if j.To.After(last) {
			last = j.To
		}
	}
	return last
}

// covers reports whether the test run lists the named job with a range that includes fire.
func (r *Run) covers(job string, fire time.Time) bool {
	for i := range r.Jobs {
		if r.Jobs[i].Job == job {
			return r.Jobs[i].covers(fire)
		}
	}
	return false
}

func (j *Job) covers(fire time.Time) bool { return !fire.Before(j.From) && !fire.After(j.To) }

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }
