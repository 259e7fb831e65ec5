package evidence

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/internal/base/percentile"
)

// A Report is the result of checking one test run. The JSON encoding contains everything in the
// text report. It also lists all violations, whereas the text report truncates long lists.
type Report struct {
	Run     string        `json:"run,omitempty"`
	Started time.Time     `json:"started,omitzero"`
	Now     time.Time     `json:"now"`
	Live    bool          `json:"live"` // the test run is in progress; fire times newer than Settle are not required yet
	Skew    time.Duration `json:"-"`
	Settle  time.Duration `json:"-"`

	Executions int `json:"executions"`
	Low        int `json:"low"`  // minimum number of executions: one per due fire time that has no Account
	High       int `json:"high"` // maximum number of executions

	Jobs     []JobReport `json:"jobs"`
	Pods     []PodReport `json:"pods"`
	PodCount int         `json:"pod_count"` // a restarted pod counts once
	Sessions int         `json:"sessions"`  // announced or active sessions; one pod can have several

	Idle           []IdleFile `json:"idle,omitempty"`   // pods that executed nothing
	Absent         int        `json:"absent,omitempty"` // number of expected pods that left no file
	SpreadRequired bool       `json:"spread_required"`  // there were too many triggers for a pod to be idle by chance

	Accounted  []Account    `json:"accounted,omitempty"` // unexecuted fire times that a pod explained; not violations
	Lateness   Lateness     `json:"lateness"`
	Torn       []Unreadable `json:"torn,omitempty"` // truncated last lines; not violations
	Violations []Violation  `json:"violations"`
}

// A JobReport counts the executions of one job. The count is valid if it is at least
// [JobReport.Expected] and at most [JobReport.Most].
type JobReport struct {
	Job        string `json:"job"`
	Schedule   string `json:"schedule,omitempty"` // empty if the test run does not list the job
	Executions int    `json:"executions"`
	Expected   int    `json:"expected"` // due fire times, minus those that have an Account
	Most       int    `json:"most"`     // past fire times, plus manual triggers and later attempts
	OK         bool   `json:"ok"`       // the count is in range and the job has no violations
}

func (l *JobReport) inRange() bool { return l.Executions >= l.Expected && l.Executions <= l.Most }

// A PodReport counts the executions that were logged under one pod name. The count can cover
// several sessions, for two reasons:
//
//   - Several replicas may share one name.
//   - A pod opens a new session after it restarts or loses its previous session.
type PodReport struct {
	Pod        string `json:"pod"`
	Executions int    `json:"executions"`
	Sessions   int    `json:"sessions"`
	Replicas   int    `json:"replicas"` // number of pods with this name that executed something
}

// A CheckName identifies one of the checks.
type CheckName string

// These are the checks. The package documentation describes them.
const (
	CheckTwice      CheckName = "trigger-twice"
	CheckNear       CheckName = "near-simultaneous"
	CheckMissing    CheckName = "missing"
	CheckUnexpected CheckName = "unexpected"
	CheckEarly      CheckName = "early"
	CheckTokens     CheckName = "tokens"
	CheckSpread     CheckName = "spread"
	CheckReadable   CheckName = "readable"
	CheckNothing    CheckName = "nothing-checked" // there were no expected fire times to compare with
)

// A Violation describes one failure of a check, with the details needed to investigate it.
type Violation struct {
	Check   CheckName `json:"check"`
	Job     string    `json:"job,omitempty"`
	Fire    time.Time `json:"fire,omitzero"`
	Detail  string    `json:"detail"`
	Records []Record  `json:"records,omitempty"` // executions involved; for a missing execution, its neighbors
	Files   []string  `json:"files,omitempty"`   // files involved, if the violation has no execution
}

// OK reports whether the total number of executions is in range and no check found a violation.
func (rep *Report) OK() bool { return len(rep.Violations) == 0 && rep.TotalOK() }

// TotalOK reports whether the number of executions is between rep.Low and rep.High. It returns
// false if no execution was expected.
func (rep *Report) TotalOK() bool {
	return rep.Low > 0 && rep.Executions >= rep.Low && rep.Executions <= rep.High
}

// Found returns the violations that were detected by any of the given checks.
func (rep *Report) Found(checks ...CheckName) []Violation {
	var found []Violation
	for _, v := range rep.Violations {
		if slices.Contains(checks, v.Check) {
			found = append(found, v)
		}
	}
	return found
}

// MarshalJSON encodes the report with the additional fields "ok", "skew_ms" and "settle_ms".
func (rep Report) MarshalJSON() ([]byte, error) {
	type plain Report
	b, err := json.Marshal(struct {
		OK       bool    `json:"ok"`
		SkewMS   float64 `json:"skew_ms"`
		SettleMS float64 `json:"settle_ms"`
		plain
	}{rep.OK(), inMillis(rep.Skew), inMillis(rep.Settle), plain(rep)})
	if err != nil {
		return nil, fmt.Errorf("cannot encode the report for test run %s: %w", rep.Run, err)
	}
	return b, nil
}

// Lateness summarizes the delay between fire time and start time of scheduled runs. Only first
// attempts are counted. A negative value means an early start.
type Lateness struct {
	Count              int
	Min, P50, P90, P99 time.Duration
	Max                time.Duration
}

// measure computes the lateness statistics. It excludes retries, which are delayed on purpose, and
// manual triggers, whose fire time is the time of the request.
func measure(records []Record) Lateness {
	var late []time.Duration
	for i := range records {
		if r := &records[i]; r.Attempt == 1 && r.Nominal.IsZero() {
			late = append(late, r.Start.Sub(r.Fire))
		}
	}
	if len(late) == 0 {
		return Lateness{}
	}
	slices.Sort(late)
	return Lateness{
		Count: len(late), Min: late[0], P50: percentile.Of(late, 50), P90: percentile.Of(late, 90), P99: percentile.Of(late, 99), Max: late[len(late)-1],
	}
}

// MarshalJSON encodes the durations in milliseconds.
func (l Lateness) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Count int     `json:"count"`
		Min   float64 `json:"min_ms"`
		P50   float64 `json:"p50_ms"`
		P90   float64 `json:"p90_ms"`
		P99   float64 `json:"p99_ms"`
		Max   float64 `json:"max_ms"`
	}{l.Count, inMillis(l.Min), inMillis(l.P50), inMillis(l.P90), inMillis(l.P99), inMillis(l.Max)})
}

func inMillis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
