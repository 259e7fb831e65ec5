package jobcmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/jobtext"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/fastjson"
	"github.com/belfry-io/belfry/internal/base/timetext"
	"github.com/belfry-io/belfry/internal/daysoff"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
	"github.com/belfry-io/belfry/internal/joblinks"
	"github.com/belfry-io/belfry/internal/termtext"
	"github.com/belfry-io/belfry/internal/why"
)

func getCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "get",
		Usage:     "show a job's definition, next fire times, live runs and recent outcomes",
		ArgsUsage: "ID",
		Description: `Only policies that differ from their defaults are shown. The "fires" row breaks down the total
number of fire times into outcomes and pending runs. If no running pod can run the job, an
"unserved" row gives the reason. "requires" rows show which required upstream jobs have succeeded
and which are missing.

  belfry job get backup
  belfry job get backup --output yaml`,
		Flags: cmdutil.GlobalFlags(),
		Action: env.ClientAction(func(ctx context.Context, c *cli.Context, s client.Client) error {
			status, err := s.Job(ctx, c.Args().First())
			if err != nil {
				return cmdutil.WithNotFoundHint(err)
			}
			details, err := readJobDetails(ctx, s, &status, lineFormat(env))
			if err != nil {
				return err
			}
			return env.Print(c, output.Merged{First: status, Second: timesOf(&status)}, func(w io.Writer) { jobTable(w, &status, details) })
		}),
	}
}

// A jobDetails holds the data that "belfry job get" shows in addition to the job's status.
type jobDetails struct {
	now        time.Time
	format     termtext.Format // for output lines
	pods       []core.Pod
	policyText string           // policies that differ from their defaults
	unserved   string           // reason that no pod can run the job, if any
	live       map[int][]string // output lines of running attempts, keyed by index in Pending
	excluded   []string         // summary of the upcoming excluded dates, one per calendar

	joinFindings joblinks.Findings
}

func readJobDetails(ctx context.Context, s client.Client, job *core.JobStatus, format termtext.Format) (*jobDetails, error) {
	a := jobDetails{format: format}
	var err error
	if a.now, err = s.Now(ctx); err != nil {
		return nil, err
	}
	if a.pods, err = s.Pods(ctx); err != nil {
		return nil, err
	}
	a.unserved = health.UnservedJob(a.pods, &job.Job, a.now).String()
	if job.Join != nil {
		a.joinFindings = joblinks.NewChecker(s).CheckJoinsOf(ctx, nil, &job.Job)
	}
	if a.policyText, err = policies(&job.Job); err != nil {
		return nil, err
	}
	if a.live, err = liveRows(ctx, s, job, format); err != nil || len(job.DaysOff) == 0 {
		return &a, err
	}
	calendars, err := s.Calendars(ctx)
	for i := range calendars {
		if c := &calendars[i]; slices.Contains(job.DaysOff, c.Name) {
			left := daysoff.Since(c.Days, core.DayOf(a.now.In(job.Schedule.Location()).Date()))
			text := "in calendar " + c.Name + ": " + left.String()
			if left.Next != nil {
				text += ", next " + jobtext.DayOff(left.Next)
			}
			a.excluded = append(a.excluded, text)
		}
	}
	return &a, err
}

// nextTimes adds the next_times field to JSON output, so that all commands use the same format.
type nextTimes struct {
	List []explain.FireTime `json:"next_times"`
}

func timesOf(s *core.JobStatus) nextTimes { return nextTimes{explain.NextFireTimes(s, shownTimes)} }

// shownTimes is the number of upcoming fire times to show.
const shownTimes = 3

func jobTable(w io.Writer, s *core.JobStatus, a *jobDetails) {
	definitionRows(w, s, a)
	nextRows(w, s)
	joinRows(w, s, a.joinFindings)
	if a.unserved != "" && !jobtext.IsIdle(s) {
		output.Row(w, "unserved", a.unserved)
	}
	if s.Paused != nil {
		output.Row(w, "paused", "since "+explain.UTC(s.Paused.Since), s.Paused.Reason)
	}
	conditionRows(w, s)
	for _, act := range s.Acts {
		output.Row(w, "audit", explain.UTC(act.Time), act.Did, "by "+act.By)
	}
	output.Row(w, "fires", formatCounts(s.Counts))
	if s.Behind > 0 {
		output.Row(w, "behind", fmt.Sprintf("%s passed during the run below; the overlap policy (%s) applies when that run ends", output.Plural(s.Behind, "fire time"), s.Overlap))
	}
	for _, f := range s.Fills {
		output.Row(w, "backfill", fmt.Sprintf("%s left, next for %s, to before %s", output.Plural(f.Count, "fire time"), explain.UTC(f.Next), explain.UTC(f.To)))
		if f.FullJoin != "" {
			output.Row(w, "waiting", explain.BackfillWait(f))
		}
	}
	for i := range s.Pending {
		r := &s.Pending[i]
		holder := cmp.Or(r.Pod, "no pod yet")
		if s.Group != "" && r.Session == "" && !r.At.After(a.now) {
			holder += ", waits " + why.Waiting(s, r, a.pods, a.now)
		}
		output.Row(w, "pending", r.State, explain.UTC(r.Fire), "attempt "+strconv.Itoa(r.Attempt), holder, jobtext.LiveRemark(r))
		outputRows(w, a.live[i])
	}
	for _, o := range s.Recent {
		output.Row(w, "recent", o.Kind, explain.UTC(o.Fire), "attempt "+strconv.Itoa(o.Attempt), o.Pod, jobtext.OutcomeRemark(o))
	}
	lastRunRows(w, s, a)
}

// conditionRows shows active skips, backpressure and a failure on some pod.
func conditionRows(w io.Writer, s *core.JobStatus) {
	for _, k := range s.Progress.Skips {
		output.Row(w, "skip", jobtext.WithCause(skipRange(k), k.Reason, ""))
	}
	if limit := explain.Backpressure(s); limit != "" {
		output.Row(w, "waits", limit)
	}
	if b := s.Downstream; b != nil && !b.Blocking {
		output.Row(w, "downstream", explain.Backlog(b))
	}
	streak := explain.Streak(s)
	since := explain.UTC(streak.Since)
	if streak.AtLeast {
		since += " or earlier"
	}
	switch {
	case s.PodFailure != nil:
		o := explain.LastFailure(s)
		output.Row(w, "failing", "since "+since+", last "+explain.OnPod(o, explain.CauseOf(o)))
	case streak.Times > 1 && !streak.Since.IsZero():
		output.Row(w, "failing", explain.InARow(streak)+", since "+since)
	}
}

// definitionRows writes the rows for the job's definition.
func definitionRows(w io.Writer, s *core.JobStatus, a *jobDetails) {
	output.Row(w, "id", s.ID)
	if s.IsTask() {
		output.Row(w, "task", explain.TaskSummary(s, a.now))
	}
	if s.Problem != "" {
		output.Row(w, "problem", "this machine cannot interpret the job's definition: "+s.Problem)
	}
	usageRows(w, &s.Job)
	output.Row(w, "schedule", s.Schedule)
	output.Row(w, "handler", cmp.Or(s.Handler, s.ID))
	output.Row(w, "queue", cmp.Or(s.Queue, core.DefaultQueue))
	payloadRows(w, s.Payload)
	for _, k := range slices.Sorted(maps.Keys(s.Labels)) {
		output.Row(w, "label", k+"="+s.Labels[k])
	}
	output.Row(w, "policies", a.policyText)
	if pods := explain.PodsOf(&s.Job); pods != "" {
		output.Row(w, "runs", pods)
	}
	for _, excluded := range a.excluded {
		output.Row(w, "days off", excluded)
	}
}

// lastRunRows writes the attempts of the latest run and their output. It writes nothing if the
// run's summary row already has all the information.
func lastRunRows(w io.Writer, s *core.JobStatus, details *jobDetails) {
	var fire time.Time
	var list []explain.Attempt
	for i := range s.Pending {
		if r := &s.Pending[i]; len(r.Attempts) > 0 && r.Fire.After(fire) {
			fire, list = r.Fire, nil
			for j := range r.Attempts {
				list = append(list, explain.AttemptOf(&r.Attempts[j]))
			}
		}
	}
	if list == nil && len(s.Recent) > 0 {
		fire, list = s.Recent[0].Fire, jobtext.AttemptsOf(&s.Recent[0])
	}
	if len(list) > 1 || len(list) == 1 && (len(list[0].Details(explain.AllLines, details.format)) > 1 || !list[0].Retry.IsZero()) {
		output.Row(w, "last run", explain.UTC(fire))
		attemptRows(w, list, details)
	}
}

// nextRows writes the next fire times, or the reason that there are none.
func nextRows(w io.Writer, s *core.JobStatus) {
	times := timesOf(s).List
	if s.Next.IsZero() || len(times) == 0 {
		output.Row(w, "next", jobtext.NextFire(s))
	} else {
		jobtext.TimeRow(w, times[0], "next")
		times = times[1:]
	}
	if interval := s.Schedule.CompletionInterval(); interval != 0 && !s.Next.IsZero() && s.MaxRuns == 0 {
		output.Row(w, "then", timetext.Short(interval)+" after each run ends")
	}
	for _, t := range times {
		jobtext.TimeRow(w, t, "then")
	}
}

// payloadRows writes a payload as formatted JSON or as lines of text. For a binary payload it
// writes only the size.
func payloadRows(w io.Writer, payload core.Payload) {
	if payload.IsZero() {
		return
	}
	const oneLine = 100
	data := payload.Bytes()
	var text bytes.Buffer
	switch {
	case !readable(data):
		fmt.Fprintf(&text, "%d bytes of binary data; use --output json to see them in base64", len(data))
	case !json.Valid(data):
		text.Write(data)
	case len(data) <= oneLine:
		text.Write(output.ReadableJSON(data))
	default:
		text.Write(fastjson.Indent(output.ReadableJSON(data)))
	}
	output.TextRows(w, "payload", strings.TrimRight(text.String(), "\r\n"))
}

// readable reports whether data is UTF-8 text with no control characters other than tabs and line
// breaks.
func readable(data []byte) bool {
	return utf8.Valid(data) && !bytes.ContainsFunc(data, func(r rune) bool {
		return unicode.IsControl(r) && r != '\n' && r != '\t' && r != '\r'
	})
}

// formatCounts formats the number of fire times as a sum of outcomes. It appends a warning if the
// sum is wrong.
func formatCounts(c core.Counts) string {
	var text strings.Builder
	fmt.Fprintf(&text, "%d = %d succeeded", c.Fires, c.Succeeded)
	for _, part := range []struct {
		n    uint64
		name string
	}{
		{c.Failed, "failed"},
		{c.TimedOut, "timed-out"},
		{c.Cancelled, "cancelled"},
		{c.Lost, "lost"},
		{c.SkippedMisfire, "skipped-misfire"},
		{c.SkippedOverlap, "skipped-overlap"},
		{c.Pending, "pending"},
	} {
		if part.n > 0 {
			fmt.Fprintf(&text, " + %d %s", part.n, part.name)
		}
	}
	if !c.Balanced() {
		text.WriteString(" (THE COUNTS DO NOT ADD UP: this is a bug in belfry)")
	}
	return text.String()
}

// liveRows returns the last output lines of running attempts, keyed by index in status.Pending.
func liveRows(ctx context.Context, s client.Client, status *core.JobStatus, format termtext.Format) (map[int][]string, error) {
	rows := map[int][]string{}
	for i := range status.Pending {
		if r := &status.Pending[i]; r.State == core.RunStarted && len(rows) < shownRuns {
			o, err := s.Output(ctx, r.Run)
			if err != nil {
				return nil, err
			}
			rows[i], _ = explain.FormatOutput(explain.Tail(o.Text, o.Wrote), jobtext.MaxOutputLines, format)
			if cut := explain.CutNote(o.Text, o.Wrote); cut != "" {
				rows[i] = slices.Insert(rows[i], 0, "... the store has the "+cut)
			}
		}
	}
	return rows, nil
}

// shownRuns is the maximum number of live runs whose output is shown.
const shownRuns = 5

// attemptRows writes a row for each attempt, followed by the last lines of its output.
func attemptRows(w io.Writer, list []explain.Attempt, details *jobDetails) {
	for i := range list {
		a := &list[i]
		output.Row(w, fmt.Sprintf("attempt %d", a.Number), a)
		if cut := a.CutNote(); cut != "" {
			output.Row(w, " ", "... the store has the "+cut)
		}
		outputRows(w, a.Details(jobtext.MaxOutputLines, details.format))
		if !a.Retry.IsZero() {
			output.Row(w, " ", a.Next(details.now))
		}
	}
}

// outputRows writes rendered output lines. Unlike [output.Row], it keeps their colors.
func outputRows(w io.Writer, lines []string) {
	for _, line := range lines {
		fmt.Fprintf(w, " \t%s\n", cmp.Or(line, "-"))
	}
}
