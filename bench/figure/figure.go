// Package figure defines the JSON format of benchmark results. Benchmarks of other schedulers can
// write the same format, so that their results appear in one report with belfry's.
//
// A [File] holds the figures measured on one machine. A [Figure] is the raw result of one run of
// one subject (the system under test). Subjects are identified by name and store. Runs with the
// same subject, part and workload are repeats, of which reports show the median and range.
//
// A run with missing triggers does not count as failed; its measures record the missing triggers.
// [Read] rejects unknown parts, measures and fields, so that a typo is not mistaken for missing
// data.
//
// An example file:
//
//	{"format": "belfry-figures/1", "made": "2026-01-02T03:04:05Z",
//	 "machine": {"cores": 2, "os": "linux/amd64", "go": "go1.27.0"},
//	 "figures": [{
//	   "subject": {"name": "belfry", "version": "v0.6.0", "store": "redis", "settings": [{"name": "appendonly", "value": "no"}]},
//	   "part": "base", "repeat": 1,
//	   "workload": {"pods": 4, "jobs": 1000, "every_seconds": 1, "spread": false, "concurrency": 256,
//	     "handler_seconds": 0, "payload_bytes": 0, "warmup_seconds": 2, "window_seconds": 5},
//	   "measures": {"expected": 5000, "executions": 5000, "duplicates": 0, "missing": 0, "lateness_p99_ms": 8.7}}]}
package figure

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// Format is the only valid value of [File.Format]. The number is the version of the format.
const Format = "belfry-figures/1"

// A File is a set of benchmark results ([Figure] values), stored as one JSON object.
type File struct {
	Format  string    `json:"format"` // must equal the constant Format
	Made    time.Time `json:"made"`   // when the benchmark started
	Machine Machine   `json:"machine"`
	Figures []Figure  `json:"figures"`
}

// A Figure is the result of one benchmark run of one system under test.
type Figure struct {
	Subject  Subject  `json:"subject"`
	Part     Part     `json:"part"`
	Workload Workload `json:"workload"`
	Repeat   int      `json:"repeat"`             // repeat number, starting at 1
	Failed   string   `json:"failed,omitempty"`   // error that prevented measurement; missing or duplicate executions are measures, not errors
	LeftOut  string   `json:"left_out,omitempty"` // why the run was skipped; a skipped run is not a failure
	Notes    []string `json:"notes,omitempty"`    // caveats for interpreting the measures
	Measures Measures `json:"measures,omitempty"`

	Unsupported bool `json:"unsupported,omitempty"` // the run was left out because the subject lacks the feature
}

// Belfry is the [Subject] name that identifies belfry among other schedulers.
const Belfry = "belfry"

// A Subject is a system under test: a scheduler combined with a store. Two subjects count as the
// same system if they have the same Name and the same Store.
type Subject struct {
	Name     string `json:"name"` // for example "belfry"
	Version  string `json:"version,omitempty"`
	Store    string `json:"store"`                   // for example "redis" or "raft, 3 voters"
	StoreIs  string `json:"store_version,omitempty"` // for example "Redis 7.0.15"
	Settings []Fact `json:"settings,omitempty"`      // store and scheduler settings that affect performance
}

// String returns the subject's label in reports.
func (s Subject) String() string {
	if s.Store == "" {
		return s.Name
	}
	return s.Name + ", " + s.Store
}

// Tell adds facts about a store to the subject. It appends each fact to s.Settings, with one
// exception.
//
// If s.StoreIs is empty, the first fact whose name ends in "_version" is used to set s.StoreIs
// instead. For example, a "redis_version" fact with the value "7.0.15" sets s.StoreIs to "redis
// 7.0.15".
func (s *Subject) Tell(facts []Fact) {
	for _, f := range facts {
		if name, ok := strings.CutSuffix(f.Name, "_version"); ok && s.StoreIs == "" {
			s.StoreIs = name + " " + f.Value
			continue
		}
		s.Settings = append(s.Settings, f)
	}
}

// A Fact is a setting and its value.
type Fact struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// A Part is the name of a benchmark experiment. Each [Figure] belongs to one experiment.
type Part string

// The parts of a comparison. Rate, Jobs, Pods, Handler and Payload each vary one parameter of the
// Base workload.
const (
	Base     Part = "base"         // the workload on which all subjects are compared
	Daily    Part = "daily"        // the bursts of Base from daily jobs, which belfry claims at their fire time instead of ahead
	Rate     Part = "rate"         // more jobs at the same interval, which raises the trigger rate
	Jobs     Part = "jobs"         // more jobs at the same trigger rate, and their idle cost
	Pods     Part = "pods"         // more pods
	Handler  Part = "handler-time" // longer handlers
	Payload  Part = "payload"      // larger payloads
	Ceiling  Part = "ceiling"      // maximum throughput
	TakeOver Part = "take-over"    // a pod is killed
	Stall    Part = "stall"        // the store is frozen
	Limit    Part = "limit"        // throughput of the store without a scheduler
	Tasks    Part = "tasks"        // one-off tasks instead of recurring jobs
)

// Parts returns all benchmark experiments, in the order in which reports show them.
func Parts() []Part {
	return []Part{Daily, Base, Rate, Jobs, Pods, Handler, Payload, Ceiling, Tasks, TakeOver, Stall, Limit}
}

// Title returns the part's heading in reports.
func (p Part) Title() string {
	return map[Part]string{
		Daily:    "Daily jobs with the default claim",
		Base:     "Base workload",
		Rate:     "Varying the trigger rate",
		Jobs:     "Varying the number of jobs, with idle cost",
		Pods:     "Varying the number of pods",
		Handler:  "Varying the handler time",
		Payload:  "Varying the payload size",
		Ceiling:  "Maximum throughput",
		Tasks:    "One-off tasks",
		TakeOver: "Recovery from a killed pod",
		Stall:    "Recovery from a frozen store",
		Limit:    "Store without a scheduler",
	}[p]
}

// Machine describes the machine on which the pods ran.
type Machine struct {
	Cores     int    `json:"cores"`
	CPU       string `json:"cpu,omitempty"`
	Memory    int64  `json:"memory_bytes,omitempty"`
	OS        string `json:"os"` // operating system and architecture
	Kernel    string `json:"kernel,omitempty"`
	Go        string `json:"go"`
	GOGC      uint64 `json:"gogc_percent,omitempty"`
	Processes int    `json:"processes,omitempty"` // number of processes that hosted the pods

	// DiskSyncMS is the median time to append 4 KiB to a file in the temporary directory and sync it.
	// It is 0 if it was not measured.
	DiskSyncMS float64 `json:"disk_sync_ms,omitempty"`
}

// Workload describes the load that a run applied.
type Workload struct {
	Pods           int     `json:"pods"` // number of scheduler instances
	Jobs           int     `json:"jobs"`
	EverySeconds   float64 `json:"every_seconds"` // interval between a job's fire times
	Spread         bool    `json:"spread"`        // spread fire times evenly over the interval; otherwise all jobs fire together
	Concurrency    int     `json:"concurrency"`   // maximum concurrent handlers per pod
	HandlerSeconds float64 `json:"handler_seconds"`
	PayloadBytes   int     `json:"payload_bytes"`
	WarmupSeconds  float64 `json:"warmup_seconds"` // how long jobs fire before measurement starts
	WindowSeconds  float64 `json:"window_seconds"`
	IdleSeconds    float64 `json:"idle_seconds,omitempty"` // duration of the measurement with jobs stored but none due
	Tasks          int     `json:"tasks,omitempty"`        // one-off tasks in each throughput phase; if set, Rate is the rate of the steady phase

	Daily bool `json:"daily,omitempty"` // each interval has its own Jobs, which fire once a day

	TaskLoad string `json:"task_workload,omitempty"` // name of a task workload, such as "drain"; if set, Tasks is its size
}

// Rate returns the number of triggers that become due each second.
func (w Workload) Rate() float64 {
	if w.EverySeconds == 0 {
		return 0
	}
	return float64(w.Jobs) / w.EverySeconds
}

// PodsText returns the number of pods with its noun.
func (w Workload) PodsText() string {
	if w.Pods == 1 {
		return "1 pod"
	}
	return fmt.Sprintf("%d pods", w.Pods)
}

// Arrival returns the command-line name of the pattern of the fire times.
func (w Workload) Arrival() string {
	if w.Spread {
		return "spread"
	}
	return "boundary"
}

// ArrivalText describes the pattern of the fire times.
func (w Workload) ArrivalText() string {
	if w.Spread {
		return "spread evenly"
	}
	return "all firing together"
}

// String returns a one-line description of the workload.
func (w Workload) String() string {
	if w.TaskLoad != "" {
		text := fmt.Sprintf("%s, %s, %d tasks", w.TaskLoad, w.PodsText(), w.Tasks)
		if w.WindowSeconds > 0 {
			text += ", measured for " + secs(w.WindowSeconds)
		}
		return text
	}
	if w.Tasks > 0 {
		return fmt.Sprintf("%s, %d tasks for each throughput, delay measured at %.0f tasks per second for %s after %s of warm-up", w.PodsText(), w.Tasks, w.Rate(), secs(w.WindowSeconds), secs(w.WarmupSeconds))
	}
	jobs := "jobs"
	if w.Daily {
		jobs = "different daily jobs"
	}
	text := fmt.Sprintf("%s, %d %s every %s, %s, measured for %s after %s of warm-up", w.PodsText(), w.Jobs, jobs, secs(w.EverySeconds), w.ArrivalText(), secs(w.WindowSeconds), secs(w.WarmupSeconds))
	if w.HandlerSeconds > 0 {
		text += ", handlers take " + secs(w.HandlerSeconds)
	}
	if w.PayloadBytes > 0 {
		text += fmt.Sprintf(", payload %d B", w.PayloadBytes)
	}
	return text
}

func secs(v float64) string { return time.Duration(v * float64(time.Second)).String() }

// Write writes f as indented JSON.
func (f *File) Write(out io.Writer) error {
	enc := json.NewEncoder(out)
	enc.SetIndent("", "  ")
	if err := enc.Encode(f); err != nil {
		return fmt.Errorf("write figures: %w", err)
	}
	return nil
}

// Read decodes a [File] from JSON and validates it. If validation fails, the error lists every
// problem and matches [core.ErrInvalid].
func Read(in io.Reader) (*File, error) {
	f := &File{}
	dec := json.NewDecoder(in)
	dec.DisallowUnknownFields()
	if err := dec.Decode(f); err != nil {
		return nil, fmt.Errorf("read figures: %w", err)
	}
	if err := f.Validate(); err != nil {
		return nil, err
	}
	return f, nil
}

// Validate checks the file. It returns one [*core.FieldError] per problem, joined into a single
// error.
func (f *File) Validate() error {
	if f.Format != Format {
		return &core.FieldError{Field: "format", Problem: fmt.Sprintf("%q is not known", f.Format), Remedy: "use " + Format}
	}
	var errs []error
	for i := range f.Figures {
		errs = append(errs, f.Figures[i].validate(fmt.Sprintf("figures[%d].", i)))
	}
	return errors.Join(errs...)
}

func (x *Figure) validate(at string) error {
	var errs []error
	refuse := func(wrong bool, field, problem, remedy string) {
		if wrong {
			errs = append(errs, &core.FieldError{Field: at + field, Problem: problem, Remedy: remedy})
		}
	}
	refuse(x.Subject.Name == "", "subject.name", "the name is empty", "specify the name of the scheduler")
	refuse(!x.Part.known(), "part", fmt.Sprintf("%q is not known", x.Part), fmt.Sprintf("use one of %v", Parts()))
	refuse(x.Repeat < 1, "repeat", fmt.Sprintf("%d is out of range", x.Repeat), "number the repeats from 1")
	for name, v := range x.Measures {
		_, known := Describe(name)
		refuse(!known, "measures."+string(name), "there is no such measure", "use a measure listed by figure.Infos")
		refuse(v < 0 || math.IsNaN(v) || math.IsInf(v, 0), "measures."+string(name), fmt.Sprintf("%v is not a valid measurement", v), "omit measures that were not taken")
	}
	return errors.Join(errs...)
}

func (p Part) known() bool { return slices.Contains(Parts(), p) }
