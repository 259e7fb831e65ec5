package web

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// A jobResponse is the full status of a job.
type jobResponse struct {
	ID         string             `json:"id"`
	Definition *core.Job          `json:"definition,omitempty"` // absent if this pod cannot read the definition
	ETag       string             `json:"etag"`                 // identifies the definition
	Words      string             `json:"words"`
	Caution    string             `json:"caution,omitempty"` // warning about an ambiguous schedule
	Zone       string             `json:"zone"`
	Health     health.Health      `json:"health"`
	Pending    []core.RunStatus   `json:"pending"`
	Recent     []core.Outcome     `json:"recent"`
	Fills      []jobtype.Fill     `json:"fills"`
	Counts     core.Counts        `json:"counts"`
	Ahead      []explain.FireTime `json:"ahead"`
	Off        []explain.FireTime `json:"off"` // first excluded fire time and name of each excluded date within Ahead
	Next       time.Time          `json:"next,omitzero"`
	Paused     *core.Paused       `json:"paused,omitempty"`
	Source     *jobtype.Source    `json:"source,omitempty"` // job file that defined the job
	Acts       []jobtype.Act      `json:"acts"`             // latest audit entries, newest first
	Defined    time.Time          `json:"defined,omitzero"` // when the current definition took effect

	TaskState  core.TaskState             `json:"task_state,omitempty"`
	Skips      []jobtype.Skip             `json:"skips,omitempty"` // skips that can still be cancelled
	Checkpoint core.Payload               `json:"checkpoint,omitzero"`
	Downstream *jobtype.DownstreamBacklog `json:"downstream,omitempty"`
	PodFailure *jobtype.PodFailure        `json:"pod_failure,omitempty"`
	Streak     *jobtype.FailureStreak     `json:"failure_streak,omitempty"` // unlike Health, also while the job is paused
	Upstream   []upstreamJob              `json:"upstream,omitempty"`
	Group      *core.GroupStatus          `json:"group_status,omitempty"`

	IrregularFailures []core.Outcome `json:"irregular_failures,omitempty"`

	Join             *jobtype.JoinStatus `json:"join,omitempty"`
	Unlinked         []string            `json:"unlinked,omitempty"`          // required jobs that do not exist or do not name this job
	Absent           []string            `json:"absent,omitempty"`            // the jobs in Unlinked that do not exist
	AfterCompletion  bool                `json:"after_completion,omitempty"`  // Ahead holds at most one fire time
	AwaitsCompletion bool                `json:"awaits_completion,omitempty"` // Next is unknown until the active run ends

	Census *censusResponse `json:"census,omitempty"`
}

// An upstreamJob starts another job when one of its runs ends.
type upstreamJob struct {
	ID string `json:"id"`
	On string `json:"on"` // success, failure or end
}

const onFailure = "failure"

// upstreamJobs returns the upstream jobs of every downstream job.
func upstreamJobs(jobs []core.JobStatus) map[string][]upstreamJob {
	index := map[string][]upstreamJob{}
	for i := range jobs {
		j := &jobs[i]
		add := func(on string, downstream []string) {
			for _, id := range downstream {
				index[id] = append(index[id], upstreamJob{ID: j.ID, On: on})
			}
		}
		add("success", j.OnSuccess)
		add(onFailure, j.OnFailure)
		add("end", j.OnEnd)
	}
	return index
}

func (a *jobResponse) tag() string { return a.ETag }

const shownAhead = 10

func (q *request) job() (any, error) {
	j, err := q.api.s.Job(q.Context(), q.id())
	if err != nil {
		return nil, err
	}
	x, err := q.quickSnapshot()
	if err != nil {
		return nil, err
	}
	a := &jobResponse{
		ID: j.ID, Words: wordsOf(&j), Caution: j.Schedule.Caution(), Zone: zoneOf(j.Schedule), Health: x.Health(&j),
		Pending: orEmpty(j.Pending), Recent: orEmpty(j.Recent), Fills: orEmpty(j.Fills), Counts: j.Counts,
		Ahead: explain.NextFireTimes(&j, shownAhead), Off: []explain.FireTime{}, Next: j.Next, Paused: j.Paused, Source: j.Source, Acts: orEmpty(j.Acts), Defined: j.Defined,
		Skips: j.Progress.Skips, Downstream: j.Downstream, PodFailure: j.PodFailure, Upstream: x.upstream[j.ID], Census: x.censusNote(),
		Join: j.Join, AfterCompletion: afterCompletion(j.Schedule), AwaitsCompletion: explain.AwaitsCompletion(&j), Checkpoint: j.Checkpoint,
		TaskState: j.TaskState(x.Now), Streak: j.FailureStreak, IrregularFailures: j.IrregularFailures,
	}
	if j.Problem != "" {
		a.ETag = fmt.Sprintf(`"v%d"`, j.Version)
		return a, nil
	}
	if len(j.Requires) > 0 {
		if err := q.addRequiredJobs(a, &j, x); err != nil {
			return nil, err
		}
	}
	if j.Group != "" {
		group, err := q.api.s.Group(q.Context(), j.Group)
		if err != nil {
			return nil, err
		}
		a.Group = &group
	}
	if len(a.Ahead) > 0 {
		calendars := x.Calendars
		if x.Survey.Census != nil && len(j.DaysOff) > 0 { // the snapshot may hold no job with a calendar
			if calendars, err = q.api.s.Calendars(q.Context()); err != nil {
				return nil, err
			}
		}
		a.Off = excludedAmong(&j.Job, calendars, x.Now, a.Ahead)
	}
	a.Definition = &j.Job
	a.ETag, err = etag(&j.Job)
	return a, err
}

// etag returns the ETag of a job definition or a calendar. Runs and outcomes do not affect a job's
// ETag.
func etag(written any) (string, error) {
	data, err := json.Marshal(written)
	if err != nil {
		return "", fmt.Errorf("compute ETag: %w", err)
	}
	sum := sha256.Sum256(data)
	return `"` + hex.EncodeToString(sum[:8]) + `"`, nil
}
