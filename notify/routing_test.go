package notify

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/health"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// wantRouted compares the job, kind and number of tasks in each host's new notices with want.
func (r *rig) wantRouted(want map[string][]string) {
	r.t.Helper()
	r.run("")
	for host, notices := range want {
		var got []string
		for _, n := range r.got[host] {
			got = append(got, fmt.Sprint(n.Job, " ", n.Kind, " ", n.Tasks))
			if _, ok := n.Labels[jobfield.TraceParentLabel]; ok {
				r.t.Errorf("the notice about %s has the labels %v", n.Job, n.Labels)
			}
		}
		if slices.Sort(got); !slices.Equal(got, notices) {
			r.t.Errorf("%s got %q, want %q", host, got, notices)
		}
	}
	clear(r.got)
}

func TestRoutingByPrefixAndQueue(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t,
			Receiver{URL: "http://billing", Prefixes: []string{"billing/"}},
			Receiver{URL: "http://default", Queues: []string{core.DefaultQueue}},
			Receiver{URL: "http://both", Prefixes: []string{"billing/"}, Queues: []string{"idle"}},
		)
		r.run("")
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		for _, id := range []string{"billing/job", "shop/job"} {
			must(nil, r.s.Put(t.Context(), core.Job{ID: id, Handler: "bad", Schedule: core.Manual()}))
			must(r.s.RunNow(t.Context(), id))
		}
		traced := map[string]string{jobfield.TraceParentLabel: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"}
		for _, task := range []core.Task{
			{ID: "billing/1", Labels: traced},
			{ID: "shop/1"},
			{ID: "shop/2", Labels: map[string]string{core.LabelRunOf: "billing/job"}},
			{ID: "billing/2", Labels: traced, Queue: "idle"},
		} {
			task.Handler, task.AtMostOnce = "bad", true
			must(r.s.Enqueue(t.Context(), task))
		}
		<-time.After(5 * time.Second) // simulated time
		r.wantRouted(map[string][]string{
			"billing": {"bad~* failing 1", "billing/job failing 0"},
			"default": {"bad~* failing 3", "billing/job failing 0", "shop/job failing 0"},
			"both":    nil,
		})

		<-time.After(gracePeriod)
		r.run("")
		<-time.After(gracePeriod)
		unserved := []string{"bad~* (queue idle) unserved 1"}
		r.wantRouted(map[string][]string{"billing": unserved, "default": nil, "both": unserved})

		for _, id := range []string{"shop/job", "bad~billing/1", "bad~billing/2"} {
			must(nil, r.s.Delete(t.Context(), id))
		}
		r.wantRouted(map[string][]string{
			"billing": {"bad~* (queue idle) recovered 0", "bad~* recovered 0"},
			"default": {"shop/job recovered 0"},
			"both":    {"bad~* (queue idle) recovered 0"},
		})
	})
}

func TestSummaryOfOneQueueSkipsOtherQueues(t *testing.T) {
	t.Parallel()
	p := &subset{found: map[string]summary{}}
	p.add("all", health.UnreadFailures(1), "")
	p.add("one", health.UnreadFailures(1), "")
	p.limitToQueue("one", "shop")
	all, one := p.found["all"].Notice, p.found["one"].Notice
	for queue, want := range map[string]bool{"shop": true, "billing": false} {
		r := Receiver{Queues: []string{queue}, Prefixes: []string{queue + "/"}}
		if !r.selects(&all) || r.selects(&one) != want {
			t.Errorf("the receiver of %s selects %v and %v", queue, r.selects(&all), r.selects(&one))
		}
	}
}

func TestInvalidFilters(t *testing.T) {
	t.Parallel()
	for filter, want := range map[string]string{`prefixes: [""]`: "receivers.0.prefixes", `queues: ["a,b"]`: "receivers.0.queues"} {
		_, err := Parse([]byte("receivers: [{url: 'https://example.com', "+filter+"}]"), nil)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error about %s", filter, err, want)
		}
	}
}

func TestRecoveryGoesOnlyToTheReceiversOfTheFailure(t *testing.T) {
	t.Parallel()
	n := &Notifier{config: Config{Receivers: []Receiver{
		{Name: "old", Labels: map[string]string{"team": "old"}},
		{Name: "new", Labels: map[string]string{"team": "new"}},
	}}}
	var m state
	now := time.Now()
	check := func(team string, kind core.OutcomeKind) {
		job := core.JobStatus{
			ID: "j", Labels: map[string]string{"team": team},
			Recent: []core.Outcome{{Job: "j", Kind: kind, Ended: now}},
		}
		if kind == core.Failed {
			job.FailureStreak = &jobtype.FailureStreak{Times: 1}
		}
		n.enqueue(&m, m.evaluate(snapshotOf(&admin.Survey{Now: now, Jobs: []core.JobStatus{job}})))
	}
	check("old", core.Failed)
	check("new", core.Succeeded)
	if old, other := m.queue("old").Notices, m.queue("new").Notices; len(old) != 2 || len(other) != 0 {
		t.Errorf("the former team got %+v, and the new team %+v", old, other)
	}
}

func TestDeadVoterIsOneNoticeForTheOperators(t *testing.T) {
	t.Parallel()
	x := snapshotOf(&admin.Survey{})
	x.Store.Findings = []core.Finding{
		{Topic: core.TopicMembers, Setting: "member b", Problem: "unreachable"},
		{Topic: core.TopicMembers, Setting: "voters", Problem: "2 of 3", Severe: true},
	}
	x.cluster = x.ClusterProblems()
	team := Receiver{Prefixes: []string{"billing/"}}
	for teamIsTold, receivers := range map[bool][]Receiver{true: {team}, false: {team, {Name: "ops"}}} {
		found := (&Notifier{config: Config{Receivers: receivers}}).clusterSummaries(x)
		if len(found) != 1 || found[0].Problem != "voters: 2 of 3; member b: unreachable" || team.selects(&found[0].Notice) != teamIsTold {
			t.Errorf("with %d receivers: %+v", len(receivers), found)
		}
	}
}

func TestHeavy_BacklogReachesTheReceiversOfItsLaterTasks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t,
			Receiver{URL: "http://all"},
			Receiver{URL: "http://billing", Prefixes: []string{"billing/"}},
			Receiver{URL: "http://shop", Labels: map[string]string{"team": "shop"}},
			Receiver{URL: "http://muted", Prefixes: []string{"muted/"}},
		)
		enqueue := func(task core.Task) {
			task.Handler, task.Queue = "mail", "idle"
			if _, err := r.s.Enqueue(t.Context(), task); err != nil {
				t.Fatal(err)
			}
		}
		for i := range core.MaxBatch {
			enqueue(core.Task{ID: fmt.Sprint("muted/", i), Labels: map[string]string{LabelNotify: off}})
		}
		<-time.After(time.Second)
		enqueue(core.Task{ID: "billing/1"})
		enqueue(core.Task{ID: "2", Group: "g", Labels: map[string]string{"team": "shop"}})
		for range 4 {
			<-time.After(gracePeriod)
			r.run("")
		}
		unserved := []string{"mail~* (queue idle) unserved 1002"}
		r.wantRouted(map[string][]string{"all": unserved, "billing": unserved, "shop": unserved, "muted": nil})

		<-time.After(scanRest)
		enqueue(core.Task{ID: "muted/fresh"}) // it lacks the label, but has not waited
		for range 3 {
			r.wantRouted(map[string][]string{"all": nil, "muted": nil})
		}

		for job, err := range r.s.Jobs(t.Context(), core.JobQuery{Prefix: "mail~"}) {
			if err := errors.Join(err, r.s.Delete(t.Context(), job.ID)); err != nil {
				t.Fatal(err)
			}
		}
		<-time.After(gracePeriod)
		r.run("")
		if got := r.got["shop"]; len(got) != 1 || got[0].Kind != Recovered || got[0].Labels["team"] != "shop" {
			t.Errorf("got %+v, want a recovery with the labels of the receiver's task", got)
		}
	})
}

func TestBacklogOfANewKindIsScannedAgain(t *testing.T) {
	t.Parallel()
	n := &Notifier{config: Config{Receivers: []Receiver{{Name: "oldest"}, {Name: "later"}}}}
	alert := &summaryAlert{Kinds: []string{Overdue}, Receivers: []string{"oldest", "later"}}
	m := &state{Summaries: map[string]*summaryAlert{"mail~*": alert}}
	s := &summary{Job: "mail~*", Kind: Unserved}
	alert.update(s, time.Now())
	m.subscribe("oldest", &s.Notice)
	if got := n.uninformed(alert); len(got) != 1 || got[0].Name != "later" {
		t.Errorf("the scan looks for %v, want only the receiver that lacks the new notice", got)
	}
}

func TestUnnamedReceiverAmongOthersWarns(t *testing.T) {
	t.Parallel()
	for receivers, want := range map[string]int{
		`[{url: "http://a"}]`:                               0,
		`[{url: "http://a"}, {url: "http://b"}]`:            2,
		`[{url: "http://a", name: "1"}, {url: "http://b"}]`: 1,
	} {
		c, err := Parse([]byte("receivers: "+receivers), nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Warnings(); len(got) != want {
			t.Errorf("%s: got %q, want %d warnings", receivers, got, want)
		}
	}
}
