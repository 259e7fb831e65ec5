package compat_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// storedOperations creates tasks, audit entries and a hold. The first pod does not serve the
// queues "later" and "held", so their runs keep waiting.
const storedOperations = `
calendar put shutdowns DIR/days.txt
job add billing/report --schedule manual --handler log --timeout 1h --label team=a --as alice
job update billing/report --timeout 1m --as bob
job add nightly --cron "0 3 1 1 *" --tz UTC --days-off shutdowns --handler log
job pause nightly --reason audit
job add deleted --schedule manual --handler log --timeout 7s
job delete deleted
job add held --schedule manual --queue held -- sh DIR/program
job run held
maintenance hold --queue held --reason upgrade --until ` + farFuture + ` --as carol
task enqueue --id done -- sh DIR/program
task enqueue --id failed --retry-max 0 -- sh DIR/program fail
task enqueue --id future --at ` + farFuture + ` --group api --group-rate 100/1m --label team=a -- sh DIR/program
task enqueue --id queued --queue later -- sh DIR/program
`

const auditView = "audit --limit 200"

// operationViews maps the commands that show the stored operations to a text that their output must
// contain. The text prevents an empty comparison.
var operationViews = map[string]string{
	"job list":                   "nightly",
	"job get exec~failed":        "broken",
	"job get exec~future":        "100/1m",
	"task list":                  "exec~queued",
	"task list --failed":         "exec~failed",
	"runs --failed":              "exec~failed",
	"calendar get shutdowns":     "shutdown",
	auditView:                    "carol",
	"job history billing/report": "bob",
	"token list":                 "billing/",
	"maintenance status":         "kernel",
}

// createTokens creates three tokens and revokes one. It returns their secrets by name.
func (x *scenario) createTokens(bin string) map[string]string {
	x.t.Helper()
	secrets := map[string]string{}
	for name, flags := range map[string]string{"ops": "--role admin", "billing": "--role viewer --prefix billing/ --expires " + farFuture, "revoked": "--role admin"} {
		secrets[name] = x.field(bin, "token create "+name+" "+flags, "secret").(string)
	}
	x.do(bin, "token revoke revoked")
	return secrets
}

// views returns the JSON output of each command, once that output contains the command's text.
func (x *scenario) views(bin string, texts map[string]string) map[string]any {
	x.t.Helper()
	views := map[string]any{}
	for line, text := range texts {
		waitfor.Success(x.t, "belfry "+line+" shows "+text, func() error {
			a := x.must(bin, line+" -o json")
			views[line] = a.json(x.t)
			if !strings.Contains(a.out, text) {
				return fmt.Errorf("it shows %s", a.out)
			}
			return nil
		})
	}
	return views
}

// expectViews checks that the binary shows the same values as in views, except for the fields that
// are named in ignored.
func (x *scenario) expectViews(bin string, views map[string]any, ignored ...string) {
	x.t.Helper()
	for line, before := range views {
		for _, what := range lacks("$", before, x.must(bin, line+" -o json").json(x.t), true) {
			if !x.s.forgets(what) && !slices.ContainsFunc(ignored, func(field string) bool { return strings.Contains(what, "."+field+" is ") }) {
				x.t.Errorf("belfry %s: %s", line, what)
			}
		}
	}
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
