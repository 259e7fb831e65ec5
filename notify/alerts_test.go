package notify

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// A scene advances one job through simulated time, one check after another, and records the
// notices.
type scene struct {
	t        *testing.T
	m        state
	now      time.Time
	job      core.JobStatus
	pods     []core.Pod
	reported []string
}

func newScene(t *testing.T, labels map[string]string) *scene {
	t.Helper()
	x := &scene{t: t, now: time.Date(2026, 3, 1, 2, 0, 0, 0, time.UTC)}
	x.job = core.JobStatus{ID: "backup", Handler: "exec", Schedule: core.Every(time.Hour), Labels: labels}
	x.pods = []core.Pod{{Name: "a", Session: "s", Queues: []string{core.DefaultQueue}, Handlers: []string{"exec"}}}
	x.check()
	return x
}

func snapshotOf(v *admin.Survey) *snapshot { return &snapshot{Cluster: health.NewCluster(v)} }

func (x *scene) check() {
	if x.job.Paused != nil || x.job.SuccessTimer.IsZero() {
		x.job.SuccessTimer = x.now
	}
	for i := range x.pods {
		x.pods[i].Beat = x.now
	}
	x.job.Next = time.Time{}
	if x.job.Paused == nil {
		x.job.Next = x.now.Add(time.Hour)
	}
	for _, n := range x.m.evaluate(snapshotOf(&admin.Survey{Now: x.now, Pods: x.pods, Jobs: []core.JobStatus{x.job}})) {
		x.reported = append(x.reported, n.Kind)
	}
}

// wait advances the time by d and runs a check every 15 seconds.
func (x *scene) wait(d time.Duration) {
	for end := x.now.Add(d); x.now.Before(end); {
		x.now = x.now.Add(checkInterval)
		x.check()
	}
}

func (x *scene) ran(kind core.OutcomeKind) {
	o := core.Outcome{Job: "backup", Fire: x.now, Kind: kind, Count: 1, Ended: x.now.Add(time.Second)}
	x.job.Recent = append([]core.Outcome{o}, x.job.Recent...)
	switch {
	case kind == core.Succeeded:
		x.job.FailureStreak = nil
	case explain.Bad(kind) && x.job.PodFailure == nil:
		before := cmp.Or(x.job.FailureStreak, &jobtype.FailureStreak{Since: o.Fire})
		x.job.FailureStreak = &jobtype.FailureStreak{Times: before.Times + 1, Since: before.Since}
	}
	if kind == core.Succeeded && x.job.PodFailure == nil {
		x.job.SuccessTimer = o.Ended
	}
	x.wait(time.Minute)
}

func (x *scene) want(kinds ...string) {
	x.t.Helper()
	if !slices.Equal(x.reported, kinds) {
		x.t.Errorf("at %s: told %v, want %v", x.now.Format("15:04:05"), x.reported, kinds)
	}
	x.reported = nil
}

func TestFailureAndRecoveryAreReportedOnce(t *testing.T) {
	t.Parallel()
	x := newScene(t, nil)
	x.ran(core.Succeeded)
	x.want()
	x.ran(core.Failed)
	x.want(Failing)
	x.wait(10 * time.Minute)
	x.ran(core.TimedOut)
	x.want()
	x.ran(core.Succeeded)
	x.want(Recovered)
	x.wait(48 * time.Hour)
	x.want()
}

// TestNightlyFailuresAreReportedEachNight checks that a nightly job gets a notice for every
// failure. Without one, the operator would assume that the second night succeeded.
func TestNightlyFailuresAreReportedEachNight(t *testing.T) {
	t.Parallel()
	x := newScene(t, nil)
	for range 3 {
		x.ran(core.Lost)
		x.want(Failing)
		x.wait(24*time.Hour - time.Minute)
		x.want()
	}
}

// TestFlappingJob checks that a job that fails intermittently is reported at most once an hour, and
// that it is reported promptly once it fails consistently.
func TestFlappingJob(t *testing.T) {
	t.Parallel()
	x := newScene(t, nil)
	x.ran(core.Failed)
	x.ran(core.Succeeded)
	x.want(Failing, Recovered)
	for range 5 {
		x.ran(core.Failed)
		x.ran(core.Succeeded)
	}
	x.want()
	x.ran(core.Failed)
	x.want()
	x.wait(time.Hour)
	x.want(Failing)
}

func TestFailureBetweenChecksIsReported(t *testing.T) {
	t.Parallel()
	x := newScene(t, nil)
	for _, kind := range []core.OutcomeKind{core.Failed, core.Succeeded} {
		x.job.Recent = append([]core.Outcome{{Job: "backup", Fire: x.now, Kind: kind, Count: 1, Ended: x.now.Add(time.Second)}}, x.job.Recent...)
	}
	x.wait(time.Hour)
	x.want(Failing, Recovered)
}

func TestSilenceWhilePaused(t *testing.T) {
	t.Parallel()
	x := newScene(t, map[string]string{LabelWithin: "25h"})
	x.ran(core.Succeeded)
	x.job.Paused = &core.Paused{Since: x.now}
	x.ran(core.Failed)
	x.pods = nil
	x.wait(72 * time.Hour)
	x.want()
}

func TestNotSucceededFor25Hours(t *testing.T) {
	t.Parallel()
	x := newScene(t, map[string]string{LabelWithin: "25h"})
	x.ran(core.Succeeded)
	x.wait(25*time.Hour - 2*time.Minute)
	x.want()
	x.wait(2 * time.Minute)
	x.want(Silent)
	x.wait(100 * time.Hour)
	x.want()
	x.ran(core.Succeeded)
	x.want(Recovered)
	x.job.Paused = &core.Paused{Since: x.now}
	x.wait(30 * time.Hour)
	x.job.Paused = nil
	x.wait(24 * time.Hour) // counted from the end of the pause
	x.want()
	x.wait(2 * time.Hour)
	x.want(Silent)
}

func TestEveryFailingJobIsTracked(t *testing.T) {
	t.Parallel()
	x := snapshotOf(&admin.Survey{Now: time.Now()})
	for i := range 12_000 {
		id := strconv.Itoa(i)
		o := core.Outcome{Job: id, Fire: x.Now, Kind: core.Failed, Ended: x.Now}
		x.Jobs = append(x.Jobs, core.JobStatus{ID: id, Schedule: core.Every(time.Hour), Recent: []core.Outcome{o}, FailureStreak: &jobtype.FailureStreak{Times: 1}})
	}
	var m state
	for _, want := range []int{len(x.Jobs), 0} {
		if got := len(m.evaluate(x)); got != want {
			t.Errorf("got %d notices, want %d", got, want)
		}
	}
}

func TestInvalidLabelIsReported(t *testing.T) {
	t.Parallel()
	x := newScene(t, map[string]string{LabelWithin: "25"})
	x.wait(time.Hour)
	x.want(Silent)
}

// TestJobThatNoPodServes checks that an unserved job is reported, but not during a brief restart of
// the pods.
func TestJobThatNoPodServes(t *testing.T) {
	t.Parallel()
	x := newScene(t, nil)
	pods := x.pods
	x.pods = nil
	x.wait(45 * time.Second)
	x.pods = pods
	x.wait(time.Hour)
	x.want()
	x.pods = nil
	x.wait(time.Hour)
	x.want(Unserved)
	x.pods = pods
	x.wait(time.Hour)
	x.want(Recovered)
}

func TestNotificationsTurnedOff(t *testing.T) {
	t.Parallel()
	x := newScene(t, map[string]string{LabelNotify: off})
	x.ran(core.Failed)
	x.want()
}

func TestMessage(t *testing.T) {
	t.Parallel()
	var many []Notice
	for i := range 100 {
		many = append(many, Notice{Job: fmt.Sprintf("job-%d", i), Kind: Failing, Problem: "no route to host"})
	}
	one := messageOf(many[:1], 0)
	if one.Title != "job-0 failed" || one.Text != "job-0 failed: no route to host" {
		t.Errorf("one job: %q, %q", one.Title, one.Text)
	}
	all := messageOf(append(many, Notice{Job: "x", Kind: Recovered}), 7)
	if all.Title != "100 jobs failed, x recovered, and 7 more" || strings.Count(all.Text, "\n") != maxLines+1 || !strings.HasSuffix(all.Text, "\nand 88 more") {
		t.Errorf("many jobs: %q\n%s", all.Title, all.Text)
	}
	if one.ID == all.ID || one.ID != messageOf(many[:1], 0).ID {
		t.Errorf("the ids %s and %s do not identify their messages", one.ID, all.ID)
	}
}

func TestParse(t *testing.T) {
	t.Parallel()
	env := func(name string) (string, bool) { return `a"b`, name == "KEY" }
	c, err := Parse([]byte(`receivers: [{name: x, url: "https://example.com/${env:KEY}", body: '{"text": {{json .Text}}}'}]`), env)
	if err != nil || c.Receivers[0].URL != `https://example.com/a"b` {
		t.Fatalf("got %+v, %v", c, err)
	}
	for text, want := range map[string]string{
		"":                      "receivers: the list is empty",
		"receivers: [{url: a}]": "receivers.0.url: the value is not an absolute http or https URL",
		"receivers: [{url: 'http://a', mail: {}}]":                            "receivers.0: the receiver sets 2 of the fields url, mail and handler",
		"receivers: [{urls: a}]":                                              "field urls not found",
		"receivers: [{url: 'http://a/${env:NONE}'}]":                          "the variable NONE is not set",
		"receivers: [{url: 'http://a/${file:/nowhere}'}]":                     "/nowhere",
		"receivers: [{url: 'http://a', body: '{{.Txt}}'}]":                    "receivers.0.body",
		"receivers: [{url: 'http://a', name: b}, {url: 'http://a', name: b}]": "used by more than one receiver",
		"receivers: [{mail: {server: 'smtp://a', from: x, to: [y@z]}}]":       "receivers.0.mail.from",
		"receivers: [{mail: {server: 'a', from: x@y}}]":                       "receivers.0.mail.server",
	} {
		_, err := Parse([]byte(text), env)
		if err == nil || !strings.Contains(err.Error(), want) || !errors.Is(err, core.ErrInvalid) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
	_, err = Parse([]byte("receivers: [{url: '${env:NONE}'}]"), env)
	if err == nil || strings.Contains(err.Error(), "\n") {
		t.Errorf("want a single error for an unset variable, got: %v", err)
	}
}

func TestFailureOnOnePodIsNotRecovered(t *testing.T) {
	t.Parallel()
	x := newScene(t, map[string]string{LabelWithin: "5m"})
	x.job.EveryPod = core.AllPods
	x.job.PodFailure = &jobtype.PodFailure{Latest: core.Outcome{Kind: core.Failed, Pod: "b", Ended: x.now}, Since: x.now, Times: 1}
	for range 7 {
		x.ran(core.Succeeded)
	}
	x.want(Failing, Silent)
	x.job.PodFailure = nil
	x.ran(core.Succeeded)
	x.want(Recovered)
}

func TestFailureOfAnUnservedJobIsReported(t *testing.T) {
	t.Parallel()
	x := newScene(t, nil)
	x.pods[0].Handlers = nil
	x.ran(core.Lost)
	x.want(Failing)
	x.wait(checkInterval)
	x.want(Unserved)
}

func TestMessageShowsTheEndOfTheOutput(t *testing.T) {
	t.Parallel()
	for _, before := range []string{"", strings.Repeat(strings.Repeat("x", 500)+"\n", 30)} {
		output := endOfOutput(&core.Outcome{Output: before + "@everyone disk full\ncleaning up\n"})
		text := format{escape: disableMarkup}.text([]Notice{{Job: "j", Kind: Failing, Output: output}}, 0)
		if !strings.HasSuffix(text, "\n    @\u200beveryone disk full\n    cleaning up") || len(output) > maxOutputBytes {
			t.Errorf("got %q", text)
		}
	}
}
