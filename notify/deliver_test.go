package notify

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

const pagerTemplate = `each: true, body: '{{with index .Notices 0}}{"routing_key": "$KEY", "dedup_key": {{json .Job}},
  "event_action": "{{if eq .Kind "recovered"}}resolve{{else}}trigger{{end}}",{{end}}
  "payload": {"summary": {{json .Text}}, "source": "belfry", "severity": "error"}}'`

// simulate runs a test with the given receivers in simulated time.
func simulate(t *testing.T, receivers string, test func(*fakes, *rig)) {
	t.Helper()
	f := startFakes(t)
	bubble.Test(t, func(t *testing.T) {
		test(f, f.rig(t, receivers))
	})
}

// drain runs the notifier until its queues are empty, at most 20 times.
func (r *rig) drain() {
	for range 20 {
		_ = r.n.Run(r.t.Context(), core.Run{}) // a long rate limit is an error
		<-time.After(checkInterval)
		if m, err := r.n.load(r.t.Context()); err != nil || len(m.Pending) == 0 {
			return
		}
	}
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func TestRelease_ThousandFailuresReachTemplates(t *testing.T) {
	t.Parallel()
	proctest.SkipIfShort(t, "fails a thousand jobs")
	simulate(t, `
- {url: $WEB/slack, body: '{"text": {{json .Text}}}'}
- {url: $WEB/discord, body: '{"content": {{json .Text}}}'}
- {url: $WEB/ntfy, body: '{"topic": "ops", "title": {{json .Title}}, "message": {{json .Text}}}'}
- {handler: page, body: '{"stdin": {{json .Text}}}'}
- {url: $WEB/pagerduty, `+pagerTemplate+`}`, func(f *fakes, r *rig) {
		for _, n := range []int{1000, 1} {
			r.fail(n, 0)
			r.drain()
			f.wantJobs(r.jobs, "/slack", "/discord", "/ntfy", "/pagerduty", "page")
		}
	})
}

func TestRelease_ThousandFailuresReachBuiltInTypes(t *testing.T) {
	t.Parallel()
	proctest.SkipIfShort(t, "fails a thousand jobs")
	simulate(t, `
- {type: slack, url: $WEB/slack}
- {type: discord, url: $WEB/discord}
- {type: ntfy, url: $WEB/ntfy}
- {type: pagerduty, url: $WEB/pagerduty, routing_key: $KEY}
- mail: {server: $RELAY, ca_file: '$CA', from: b@example.com, to: ops@example.com}`, func(f *fakes, r *rig) {
		for _, n := range []int{1000, 1} {
			r.fail(n, 0)
			r.drain()
			f.wantJobs(r.jobs, "/slack", "/discord", "/ntfy", "/pagerduty", "ops@example.com")
		}
		f.wantText("/slack", "&lt;!channel&gt; @\u200beveryone **disk** &amp;", r.jobs)
		f.wantText("/discord", `\*\*disk\*\*`, r.jobs)
		f.wantText("/ntfy", noisyError, r.jobs)
		r.must(r.s.Delete(r.t.Context(), "job-7"))
		r.drain()
		f.wantText("/pagerduty", "resolve "+r.clusterID()+"/job-7:", 1)
	})
}

func TestRefusedNoticeBlocksNothing(t *testing.T) {
	t.Parallel()
	simulate(t, `[{url: $WEB/hook}]`, func(f *fakes, r *rig) {
		f.setRefuse("job-3")
		for _, n := range []int{8, 1} {
			r.fail(n, 0)
			r.run("job job-3: message refused")
			f.wantJobs(r.jobs-1, "/hook")
		}
		f.setRefuse("disk")
		r.run("")
		f.wantJobs(r.jobs, "/hook")
		f.wantText("/hook", "job-3 failed: details refused", 1)
	})
}

func TestRefusedTriggerDoesNotReopenIncident(t *testing.T) {
	t.Parallel()
	simulate(t, `[{url: $WEB/pagerduty, `+pagerTemplate+`}]`, func(f *fakes, r *rig) {
		f.setRefuse("trigger")
		r.fail(1, 0)
		r.run("400")
		r.must(r.s.Delete(r.t.Context(), "job-1"))
		f.setRefuse("")
		r.drain()
		f.wantText("/pagerduty", "resolve", 1)
		f.wantText("/pagerduty", "trigger", 0)
	})
}

func TestRetryAfterOutlastsTheRun(t *testing.T) {
	t.Parallel()
	simulate(t, `[{url: $WEB/slow, each: true}]`, func(f *fakes, r *rig) {
		r.fail(2, 0)
		r.run("")
		r.run("asked belfry to wait")
		r.drain()
		f.wantJobs(2, "/slow")
	})
}

func TestReceiversAndRemindersHaveTheirOwnIDs(t *testing.T) {
	t.Parallel()
	simulate(t, `[{handler: page, body: '"first"'}, {handler: page, body: '"second"'}]`, func(f *fakes, r *rig) {
		r.fail(1, 0)
		r.drain()
		m, err := r.n.load(r.t.Context())
		r.must(err)
		m.Alerts["job-1"].Reported[Failing] = time.Now().Add(-reminderInterval)
		r.must(r.n.save(r.t.Context(), m))
		_, err = r.s.RunNow(r.t.Context(), "job-1")
		r.must(err)
		<-time.After(checkInterval)
		r.drain()
		f.wantText("page", "first", 2)
		f.wantText("page", "second", 2)
	})
}

func TestUnwatchedJobsResolveTheirIncidents(t *testing.T) {
	t.Parallel()
	simulate(t, `[{url: $WEB/other, labels: {team: b}}, {url: $WEB/pagerduty, labels: {team: a}, `+pagerTemplate+`}]`, func(f *fakes, r *rig) {
		label := func(id, name, value string) {
			r.must(r.s.Put(r.t.Context(), core.Job{ID: id, Handler: "bad", Schedule: core.Manual(), Labels: map[string]string{name: value}}))
		}
		r.fail(2, 0)
		label("job-1", "team", "a")
		label("job-2", "team", "a")
		r.run("")
		r.must(r.s.Delete(r.t.Context(), "job-1"))
		label("job-2", LabelNotify, off)
		r.run("")
		r.run("")
		f.wantText("/pagerduty", "resolve", 2)
		f.wantText("/other", "job", 0)
	})
}

func TestRejectedAddressBlocksNoOther(t *testing.T) {
	t.Parallel()
	simulate(t, `[mail: {server: $RELAY, from: b@example.com, to: [ann@example.com, bob@example.com]}]`, func(f *fakes, r *rig) {
		r.n.config.Receivers[0].Mail.tls = f.trust
		f.setRefuse("ann@")
		for range 2 {
			r.fail(1, 0)
			r.run("ann@example.com")
			f.wantJobs(r.jobs, "bob@example.com")
		}
		f.setRefuse("")
		r.run("")
		f.wantJobs(2, "ann@example.com", "bob@example.com")
	})
}

func TestSelfSignedRelay(t *testing.T) {
	t.Parallel()
	simulate(t, `
- mail: {server: $RELAY, from: b@example.com, to: strict@example.com}
- mail: {server: $RELAY, from: b@example.com, to: lax@example.com, insecure_skip_verify: true}`, func(f *fakes, r *rig) {
		r.fail(1, 0)
		r.run("set mail.ca_file")
		f.wantJobs(0, "strict@example.com")
		f.wantJobs(1, "lax@example.com")
	})
}

func TestEchoedSecretsAreMasked(t *testing.T) {
	t.Parallel()
	simulate(t, `[{url: '$WEB/hook/s3cr3t-a?k=s3cr3t%2Bb', headers: {Authorization: Bearer s3cr3t-c}, `+pagerTemplate+`}]`, func(f *fakes, r *rig) {
		f.setRefuse("trigger")
		r.fail(1, 0)
		text := fmt.Sprint(r.n.Run(r.t.Context(), core.Run{}), r.n.Test(r.t.Context()))
		m, err := r.n.load(r.t.Context())
		r.must(err)
		stored, err := quoted(m)
		r.must(err)
		if text += stored; !strings.Contains(text, "400") || strings.Contains(text, "s3cr3t") || strings.Contains(text, routingKey[:8]) {
			r.t.Error(text)
		}
	})
}

func TestInvalidReceivers(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"{type: teams, url: 'http://localhost'}":     "type: the type is unknown",
		"{type: ntfy, url: 'http://localhost/'}":     "has no topic",
		"{type: pagerduty, url: 'http://localhost'}": "routing_key",
		"{type: slack, handler: exec}":               "cannot be combined",
		"{handler: exec, timeout: -1s}":              "out of range",
		"{url: 'http://localhost', timeout: 1m}":     "only be used with handler",
		"{mail: {too: a}}":                           "field too not found",
		"{mail: {ca_file: missing.pem}}":             "missing.pem",
		"{headers: s3cr3t}":                          "!!str into",
	} {
		if _, err := Parse([]byte("receivers: ["+text+"]"), nil); !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}
