package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// An Explanation is the result of "belfry why".
type Explanation struct {
	Job     string          `json:"job"`
	Fire    time.Time       `json:"fire,omitzero"`
	Now     time.Time       `json:"now"` // current time on the store's clock
	Verdict string          `json:"verdict"`
	Due     time.Time       `json:"due,omitzero"`
	Nearest []time.Time     `json:"nearest,omitempty"` // nearest fire times, if Fire is not on the schedule
	Order   []admin.Turn    `json:"order,omitempty"`   // order in which pods may claim the trigger
	Run     *core.RunStatus `json:"run,omitempty"`
	Outcome *core.Outcome   `json:"outcome,omitempty"`
	Chain   []Link          `json:"chain"`

	TaskState core.TaskState `json:"task_state,omitempty"` // 0 unless the job is a task
}

// id formats a session ID or token for use in a sentence. It returns "" if f.Plain is set.
func (f *Facts) id(format string, id any) string {
	if f.Plain {
		return ""
	}
	return fmt.Sprintf(format, id)
}

// A Link is one labeled line of an [Explanation].
type Link struct {
	About string `json:"about"`
	Text  string `json:"text"`

	Parts []health.RemedyPart `json:"parts,omitempty"` // Text for the dashboard; see [health.Remedy.Parts]
}

// These verdicts apply when there is no run or outcome. Otherwise the verdict is the name of the
// run's state or of the outcome.
const (
	verdictNone     = "no fire time"
	verdictDayOff   = "day off"
	verdictNotYet   = "not yet"
	verdictOverdue  = "overdue"
	verdictHeld     = "held"
	verdictPaused   = "paused"
	verdictFinished = "finished"
	verdictWaits    = "waits for a run"
	verdictUpstream = "waits for upstream jobs"
	verdictBlocked  = "blocked"
	verdictUnknown  = "no longer known"
)

// Title returns the job ID or the JOB@TIME that e explains.
func (e *Explanation) Title() string {
	if e.Fire.IsZero() {
		return e.Job
	}
	return core.Trigger{Job: e.Job, Fire: e.Fire}.String()
}

// Heading returns the title and the verdict. For the live run of a task it has the task's state
// instead, because the states of runs use some of the same words with other meanings.
func (e *Explanation) Heading() string {
	if e.Run != nil && e.TaskState != 0 {
		return e.Title() + ": " + e.TaskState.String()
	}
	return e.Title() + ": " + e.Verdict
}

func (e *Explanation) add(about, text string, args ...any) {
	e.Chain = append(e.Chain, Link{About: about, Text: fmt.Sprintf(text, args...)})
}

// advise adds a line that may contain actions. It joins the pieces with [health.Advise].
func (e *Explanation) advise(about string, pieces ...any) {
	line := health.Advise(pieces...)
	e.Chain = append(e.Chain, Link{About: about, Text: line.String(), Parts: line.Parts()})
}

// attempt adds an earlier attempt, with its output and the time of its retry.
func (e *Explanation) attempt(a explain.Attempt) {
	e.add(fmt.Sprintf("attempt %d", a.Number), "%s", a.String())
	e.output(a.Tail(), a.CutNote())
	switch {
	case a.Retry.IsZero():
	case a.Snoozed:
		e.add("snooze", "the handler postponed the run; %s", a.Next(e.Now))
	default:
		e.add("retry", "%s", a.Next(e.Now))
	}
}

func (e *Explanation) output(text, cut string) {
	if cut != "" {
		e.add("cut", "the store has only the %s; belfry job logs --full reads the archive", cut)
	}
	if lines, _ := explain.OutputLines(text, explain.AllLines); len(lines) > 0 {
		e.add("output", "%s", strings.Join(lines, "\n"))
	}
}

// Explain builds an explanation from the gathered facts.
func (f *Facts) Explain() *Explanation {
	e := &Explanation{
		Job: f.job.ID, Fire: f.fire, Now: f.now, Due: f.due, Order: f.order, Run: f.run, Outcome: f.outcome, Chain: []Link{},
	}
	defer f.explainProblems(e)
	defer f.explainJob(e)
	if f.fire.IsZero() {
		f.explainIdle(e)
		return e
	}
	f.explainSchedule(e)
	if f.backfill != "" {
		e.add("backfill", "a backfill run also covers this fire time: %s", f.backfill)
	}
	switch {
	case f.outcome != nil:
		e.Verdict = f.outcome.Kind.String()
		f.explainPods(e)
		e.params(f.outcome.Params)
		f.explainOutcome(e)
	case f.run != nil:
		e.Verdict = f.run.State.String()
		f.explainPods(e)
		e.params(f.run.Params)
		f.explainRun(e)
	case f.dayOff != "":
		e.Verdict = verdictDayOff
	case !f.scheduled && explain.AfterCompletion(&f.job.Job):
		f.explainBetweenFires(e)
	case !f.scheduled || f.manual():
		e.Verdict = verdictNone
		f.explainAbsence(e)
	case slices.ContainsFunc(f.job.Fills, f.inBackfill):
		e.Verdict = verdictWaits
		e.add("backfill", "a backfill includes this fire time and is waiting %s", f.backfillWaitReason())
	case f.job.Deleted:
		e.Verdict = verdictUnknown
	case f.job.Paused != nil && !f.fire.Before(f.job.Paused.Since):
		f.explainPause(e)
	case f.fire.After(f.now) && f.job.ScheduleEnded():
		f.explainIdle(e)
	case f.fire.After(f.now), !f.job.Next.IsZero() && !f.fire.Before(f.job.Next):
		f.explainPods(e)
		f.explainUndecided(e)
	default:
		e.Verdict = verdictUnknown
		f.explainAbsence(e)
	}
	return e
}

// explainJob adds the conditions that affect the whole job, whichever fire time was asked for.
func (f *Facts) explainJob(e *Explanation) {
	f.explainStreak(e)
	f.explainInterval(e)
	f.explainJoin(e)
	if f.job.IsTask() && !f.job.Deleted {
		e.TaskState = f.job.TaskState(f.now)
		e.add("task", "%s", explain.TaskSummary(&f.job, f.now))
	}
	if f.job.Deleted {
		e.add("deleted", "the job was deleted; its live runs continue until they end or are cancelled")
	}
	if explain.BlockedByDownstream(&f.job) {
		e.add("downstream", "the job starts no scheduled, manual or backfill runs until these jobs catch up: %s", explain.Backlog(f.job.Downstream))
	}
	if p := f.job.PodFailure; p != nil && !p.Latest.Fire.Equal(f.fire) {
		e.add("failing", "%s (%s)", explain.OnPod(&p.Latest, explain.CauseOf(&p.Latest)), explain.Instant(p.Latest.Fire))
	}
}

// explainIdle explains why the job has no upcoming fire time.
func (f *Facts) explainIdle(e *Explanation) {
	switch {
	case f.job.Paused != nil:
		f.explainPause(e)
	case f.job.Join != nil:
		e.Verdict = f.joinVerdict()
	case f.job.Schedule == core.Manual():
		e.Verdict = verdictNone
		e.advise("job", "the job has no schedule; ", health.StartHere(f.job.ID))
	case f.job.MaxRuns > 0 && f.job.ScheduleEnded():
		e.Verdict = verdictFinished
		e.add("job", "the job has reached its max_runs limit of %d", f.job.MaxRuns)
	default:
		e.Verdict = verdictFinished
		e.add("job", "%s has no fire times left", f.job.Schedule)
	}
}

func (f *Facts) explainPause(e *Explanation) {
	p := f.job.Paused
	e.Verdict = verdictPaused
	text := "paused since " + explain.UTC(p.Since)
	if p.Reason != "" {
		text += ": " + p.Reason
	}
	e.add("job", "%s; a paused job does not fire", text)
	switch {
	case p.Until.IsZero() && f.job.Join != nil:
		e.advise("then", health.ResumeJob(f.job.ID), "; until then, a complete set of successes is recorded as skipped")
	case p.Until.IsZero() && explain.AfterCompletion(&f.job.Job):
		e.advise("then", health.ResumeJob(f.job.ID), "; the job then runs at once if its interval has passed")
	case p.Until.IsZero():
		e.advise("then", health.ResumeJob(f.job.ID), " to continue from the next fire time")
	case !f.fire.IsZero() && !f.fire.Before(p.Until):
		e.Verdict = verdictNotYet
		e.add("then", "the pause ends automatically at %s, before this fire time", explain.UTC(p.Until))
	default:
		e.add("then", "the pause ends automatically at %s", explain.UTC(p.Until))
	}
}

func (f *Facts) explainSchedule(e *Explanation) {
	switch {
	case f.manual() && (f.run != nil || f.outcome != nil):
		e.add("schedule", "%s", f.origin())
	case f.scheduled && f.job.IsTask():
		e.add("schedule", "this is the task's start time")
	case f.scheduled:
		e.add("schedule", "%s", matchText(&f.job.Job, explain.Together(&f.job.Job, f.fire)))
	case f.dayOff != "" && (f.run != nil || f.outcome != nil):
		e.add("schedule", "%s; the date was excluded after this fire time was processed", f.dayOff)
	case f.run != nil || f.outcome != nil:
		e.add("schedule", "%s; the job had a different schedule then", mismatchText(&f.job.Job))
	case f.job.Join != nil:
		e.add("schedule", "the job has no fire times of its own, because its upstream jobs trigger it")
	default:
		for _, t := range []time.Time{f.before, f.after} {
			if !t.IsZero() {
				e.Nearest = append(e.Nearest, t)
			}
		}
		why := cmp.Or(f.dayOff, mismatchText(&f.job.Job))
		if len(e.Nearest) > 0 || !explain.AfterCompletion(&f.job.Job) {
			why += "; " + nearestText(e.Nearest)
		}
		e.add("schedule", "%s", why)
	}
	if late := f.due.Sub(f.fire); !f.due.IsZero() && late > 0 {
		e.add("due", "%s, delayed %v by the job's jitter", explain.UTC(f.due), explain.Round(late))
	}
}

func nearestText(times []time.Time) string {
	switch len(times) {
	case 0:
		return "the schedule has no earlier or later fire time"
	case 1:
		return "the nearest fire time is " + explain.Instant(times[0])
	}
	return "the nearest fire times are " + explain.Instant(times[0]) + " and " + explain.Instant(times[1])
}

// explainPods adds the pods that may claim the fire time, in claim order.
func (f *Facts) explainPods(e *Explanation) {
	switch {
	case f.job.EveryPod != "":
		f.explainEveryPod(e)
	case len(f.order) > 0:
		names := make([]string, len(f.order))
		for i, t := range f.order {
			names[i] = fmt.Sprintf("%d. %s", i+1, f.turnText(&t))
		}
		text := strings.Join(names, ", ")
		if f.orderIsLater {
			text += "; this is the claim order at " + explain.UTC(f.orderTime) + ", not at the due time"
		}
		e.add("pods", "%s", text)
	case f.outcome == nil || f.outcome.Pod == "":
		e.add("pods", "no pod is known to have served queue %s at that time", cmp.Or(f.job.Queue, core.DefaultQueue))
	}
	if f.run != nil && f.run.State >= core.RunClaimed || f.outcome != nil {
		return
	}
	obstacles := f.obstacles()
	if missing := health.FindObstacle(obstacles, health.ObstacleUnserved); missing.Exists() {
		e.advise("nobody", missing.Advice())
	} else if hold := health.FindObstacle(obstacles, health.ObstacleHold); hold.Exists() {
		e.advise("maintenance", hold.Advice())
	}
}

func (f *Facts) turnText(t *admin.Turn) string {
	text := t.Pod + f.id(" (%s)", t.Session)
	switch {
	case !t.Able:
		text += " (lacks the handler or a feature)"
	case t.Idle != "":
		text += " " + t.Idle
	}
	return text
}

func describeRun(r *core.RunStatus) string {
	if explain.IsWaiting(r) && explain.IsSnoozed(r) {
		return "snoozed"
	}
	if r.Session == "" {
		return r.State.String()
	}
	return fmt.Sprintf("%s on %s", r.State, cmp.Or(r.Pod, r.Session))
}

// inBackfill reports whether the requested fire time is in the remaining range of a backfill.
func (f *Facts) inBackfill(fill jobtype.Fill) bool {
	return !f.fire.Before(fill.Next) && f.fire.Before(fill.To)
}

// backfillWaitReason explains why a backfill has not reached the requested fire time.
func (f *Facts) backfillWaitReason() string {
	for _, fill := range f.job.Fills {
		if f.inBackfill(fill) && fill.FullJoin != "" {
			return explain.BackfillWait(fill)
		}
	}
	return f.waitReason()
}

// explainStreak adds the job's consecutive failures, if there are several.
func (f *Facts) explainStreak(e *Explanation) {
	streak := explain.Streak(&f.job)
	if streak.Times < 2 || f.job.PodFailure != nil { // explainJob names the pod of an every-pod job
		return
	}
	text := "the job has failed " + explain.InARow(streak)
	if !streak.Since.IsZero() {
		text += ", since " + explain.Instant(streak.Since)
		if streak.AtLeast {
			text += " or earlier"
		}
	}
	e.add("failing", "%s", text)
}
