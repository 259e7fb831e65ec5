package compat_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// storedOperations creates tasks, audit entries and a hold. The first pod does not serve the
// queues "later" and "held", so their runs keep waiting.
const storedOperations = `
calendar put holidays DIR/days.txt
job add billing/report --schedule manual --handler log --timeout 1h --label team=a --as alice
job update billing/report --timeout 1m --as bob
job add nightly --cron "0 3 1 1 *" --tz UTC --days-off holidays --handler log
job pause nightly --reason audit
job add deleted --schedule manual --handler log --timeout 7s
job delete deleted
job add held --schedule manual --queue held -- sh DIR/program
job run held
maintenance hold --queue held --reason upgrade --until +24h --as carol
task enqueue --id done -- sh DIR/program
task enqueue --id failed --retry-max 0 -- sh DIR/program fail
task enqueue --id future --at +240h --group api --group-rate 100/1m --label team=a -- sh DIR/program
task enqueue --id queued --queue later -- sh DIR/program
`

// operationViews maps the commands that show the stored operations to a text that their output must
// contain. The text prevents an empty comparison.
var operationViews = map[string]string{
	"job list":                   "nightly",
	"job get exec~failed":        "broken",
	"job get exec~future":        "100/1m",
	"task list --limit 4":        "exec~queued",
	"task list --failed":         "exec~failed",
	"runs --failed":              "exec~failed",
	"calendar get holidays":      "shutdown",
	"audit":                      "carol",
	"job history billing/report": "bob",
	"token list":                 "billing/",
	"maintenance status":         "kernel",
}

// operations describes the data that a release has stored.
type operations struct {
	executions map[string]int
	secrets    map[string]string // by token name
	views      map[string]any    // the release's output for each of operationViews
}

// storeOperations stores tasks, tokens, audit entries, a hold and a cordon. It returns the pod that
// ran the first tasks, which is now cordoned.
func (x *scenario) storeOperations(bin string) (*operations, *proctest.Pod) {
	x.t.Helper()
	p := startServing(x.t, bin, x.s, "writer")
	o := &operations{executions: map[string]int{"exec~done": 1, "exec~failed": 1}, secrets: map[string]string{}}
	x.do(bin, storedOperations)
	for name, flags := range map[string]string{"ops": "--role admin", "billing": "--role viewer --prefix billing/ --expires +90d", "revoked": "--role admin"} {
		o.secrets[name] = x.field(bin, "token create "+name+" "+flags, "secret").(string)
	}
	x.do(bin, "token revoke revoked")
	x.expect(o.executions)
	x.pending(bin, 0, "exec~done", "exec~failed")
	x.do(bin, "maintenance cordon writer --reason kernel")
	o.views = map[string]any{}
	for line, text := range operationViews {
		var a result
		waitfor.Condition(x.t, "belfry "+line+" shows "+text, func() bool {
			a = must(x.t, bin, x.s, line+" -o json")
			return strings.Contains(a.out, text)
		})
		o.views[line] = a.json(x.t)
	}
	return o, p
}

// expectViews checks that the binary shows the same values as the release did, except for the
// fields that are named in ignored.
func (x *scenario) expectViews(bin string, o *operations, ignored ...string) {
	x.t.Helper()
	for line, before := range o.views {
		for _, what := range lacks("$", before, must(x.t, bin, x.s, line+" -o json").json(x.t), true) {
			if !x.s.forgets(what) && !slices.ContainsFunc(ignored, func(field string) bool { return strings.Contains(what, "."+field+" is ") }) {
				x.t.Errorf("belfry %s: %s", line, what)
			}
		}
	}
}

// useOperations checks that a pod and the commands of the binary act on the stored operations.
func (x *scenario) useOperations(bin string, o *operations) {
	x.t.Helper()
	addr := proctest.QuietAddr(x.t)
	p := startServing(x.t, bin, x.s, "reader", "--queues", "default,later,held", "--http", addr, "--http-token-file", sharedTokenFile(x.t))
	x.unblock()
	x.do(bin, `task enqueue --id done -- sh DIR/program
		task retry exec~failed
		task reschedule exec~future --at +0s`)
	o.executions["exec~queued"], o.executions["exec~failed"], o.executions["exec~future"] = 1, 2, 1
	x.expect(o.executions) // the finished task has not run again, and the held job has not run yet
	x.do(bin, "maintenance resume --queue held\nmaintenance uncordon writer")
	o.executions["held"] = 1
	x.expect(o.executions)

	for job, timeout := range map[string]string{"billing/report": "1h0m0s", "deleted": "7s"} {
		x.do(bin, "job rollback "+job)
		if got := x.field(bin, "job get "+job, "timeout"); got != timeout {
			x.t.Errorf("job %s has the timeout %v after a rollback, want %s", job, got, timeout)
		}
	}
	x.expectAccess(addr, o)
	stop(p)
	x.expect(o.executions)
}

// expectAccess checks that a server applies the role, the scope and the revocation of each token.
func (x *scenario) expectAccess(addr string, o *operations) {
	x.t.Helper()
	for _, c := range []struct {
		token, method, path string
		status              int
	}{
		{"ops", http.MethodGet, "tokens", http.StatusOK},
		{"billing", http.MethodGet, "jobs/billing%2Freport", http.StatusOK},
		{"billing", http.MethodDelete, "jobs/billing%2Freport", http.StatusForbidden},
		{"billing", http.MethodGet, "jobs/nightly", http.StatusForbidden},
		{"revoked", http.MethodGet, "jobs", http.StatusUnauthorized},
	} {
		if a := api("http://"+addr).requestAs(x.t, o.secrets[c.token], c.method, "/api/v1/"+c.path, ""); a.code != c.status {
			x.t.Errorf("%s with the token %s: status %d, want %d\n%s", a.line, c.token, a.code, c.status, a.out)
		}
	}
}

// testStoredOperations checks that the current version reads and uses the tasks, tokens, audit log,
// holds and cordons that the release has stored.
func testStoredOperations(t *testing.T, s store, released, current string) {
	x := newScenario(t, s)
	o, p := x.storeOperations(released)
	stop(p)
	p = startServing(t, current, s, "idle", "--queues", "none") // Raft is unavailable without a pod
	x.expectViews(current, o)
	stop(p)
	x.useOperations(current, o)
}

// testMixedOperations checks that each version's pods run the other version's tasks and obey its
// holds and cordons.
func testMixedOperations(t *testing.T, released, current string) {
	for name, c := range map[string]struct{ client, pod string }{"released-pods": {current, released}, "current-pods": {released, current}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newScenario(t, redisStore(t))
			startServing(t, c.pod, x.s, "worker", "--queues", "default,held")
			startServing(t, c.pod, x.s, "spare", "--queues", "spare")
			x.do(c.client, `maintenance hold --queue held --reason upgrade --drain
				maintenance cordon spare --drain
				task enqueue --id held --queue held -- sh DIR/program
				task enqueue --id cordoned --queue spare -- sh DIR/program
				task enqueue --id free --group api --group-rate 100/1m -- sh DIR/program`)
			x.expect(map[string]int{"exec~free": 1})
			x.do(c.client, "maintenance resume --queue held\nmaintenance uncordon spare")
			x.expect(map[string]int{"exec~free": 1, "exec~held": 1, "exec~cordoned": 1})
		})
	}
}
