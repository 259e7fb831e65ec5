package compat_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// commandLines lists the commands that both versions run, in order. The current JSON output must
// contain every field of the release's output. A FINISH line runs a pod until the named jobs have
// finished their runs. A START line starts an idle pod with the given name.
//
// Some fields appear only if a pod is listed. The idle pod makes them independent of whether the
// stopped pods are still listed.
const commandLines = `
version
version -o json
next "0 9 * * MON-FRI" --tz Europe/Paris -n 3
next "every 5m" -o json
START idle
pod --name brief --for 1s --settle 0s --queues none
job add
job add hello --every 1h --handler log --payload {"message":"hello"} --label team=a -o json
job add hello --every 1h --handler log
job add hello --every 2h --handler log --replace -o json
job add bad --cron "99 * * * *" --tz UTC --handler log
job add zoneless --cron "0 * * * *" --handler log
job add past --at 2020-01-02T03:04:05Z --handler log
job add later --at +24h --handler log --timeout 5s --retry-max 2 -o json
job add fails --every 1h --retry-max 1 --retry-delay 100ms -o json -- sh -c "echo broken >&2; exit 3"
job add dry --cron "0 3 * * *" --tz UTC --handler log --dry-run -o json
job update hello --every 1h -o json
job update hello --priority 300
job update hello --timeout 1m --dry-run -o json
job pause hello -o json
job get hello -o json
job resume hello -o json
job run hello -o json
job run fails -o json
job run nobody
FINISH hello fails
job get hello -o json
job get fails -o json
job get nobody
job list -o json
job list --label team=a
job backfill hello --from -3h --to +0s --dry-run -o json
runs -o json
runs fails -o json
why fails -o json
why later -o json
why nobody
pods -o json
locks -o json
doctor -o json
job cancel later -o json
job export
job export -o json
job import jobs.yaml -o json
job import jobs.yaml --dry-run -o json
job import bad.yaml
job import missing.yaml
job delete hello -o json
job delete hello
job lost
job list --nonsense
calendar put holidays days.txt --dry-run -o json
calendar put holidays days.txt -o json
calendar get holidays -o json
calendar get nobody
job add down --schedule manual --handler log --group db --group-limit 2 -o json
job add up --cron "0 3 1 1 *" --tz UTC --days-off holidays --on-success down -o json -- echo hello
job add everywhere --schedule manual --handler log --every-pod zone=a -o json
calendar list -o json
calendar delete holidays
job skip up --reason maintenance -o json
job skip nobody
job run up -o json
FINISH up down
job get up -o json
job get down -o json
job logs up -o json
why down -o json
job export -o json
job delete up
calendar delete holidays -o json
notify test
task enqueue log --id later --at +24h --group api --group-rate 100/1m -o json
task enqueue log --id later -o json
task enqueue --id fails --retry-max 0 -o json -- false
task enqueue
FINISH exec~fails
task list -o json
task list --failed -o json
task reschedule log~later --at +48h -o json
task retry log~later
task retry exec~fails -o json
task cancel log~later -o json
task cancel log~nobody
job update down --timeout 1m --as alice -o json
job history down -o json
job rollback down -o json
job rollback up
job rollback nobody
job skip a -o json
job unskip a -o json
job pause --prefix a --dry-run -o json
job run fails --payload {"argv":["true"]} -o json
token create ci --role editor --prefix billing/ --expires +90d -o json
token create bad --role king
token list -o json
token revoke ci -o json
token revoke nobody
maintenance hold --queue billing --reason upgrade --until +2h -o json
maintenance hold
START spare
maintenance cordon spare --reason kernel -o json
maintenance status -o json
maintenance resume --queue billing -o json
maintenance uncordon spare -o json
audit -o json
backup belfry.backup -o json
restore belfry.backup --dry-run -o json
restore belfry.backup
restore jobs.yaml --dry-run
migrate --abandon
migrate
task enqueue log --id first --queue none --group hooks --ordered --discard --deadline +1h -o json
task enqueue log --id soon --queue none --debounce 1h -o json
task enqueue log --id soon --queue none --debounce 1h -o json
task enqueue log --ordered
task list --state scheduled --queue none -o json
task wait log~nobody
queues -o json
task cancel --queue none --dry-run -o json
task delete log~soon -o json
archive list -o json
job check jobs.yaml -o json
job check bad.yaml -o json
job add resend --schedule manual --handler log --queue none --params "[{name: who}]" --description Text -o json
job run resend --param who=ann -o json
job run resend --param nobody=1
task enqueue log --id grouped --queue none --group acme -o json
groups set acme --limit 2 --rate 100/1m --reason campaign -o json
groups set acme
queues set none --rate 50/1s --until +1h -o json
groups -o json
maintenance status -o json
groups clear acme -o json
groups clear acme
queues clear none -o json
task delete --group acme --erase-errors --yes -o json
upgrade status -o json
upgrade finish -o json
`

// A client runs the lines of a script on a store of its own.
type client struct {
	name     string
	bin, url string // the binary that runs the commands, and their --backend
	store    store
	pods     string // the binary that runs the jobs
}

// testOutputs checks that each of commandLines keeps the release's exit code and JSON fields.
func testOutputs(t *testing.T, released, current string) {
	direct := func(name, bin string) client {
		s := redisStore(t)
		return client{name: name, bin: bin, url: s.client, store: s, pods: bin}
	}
	compareOutputs(t, strings.Split(strings.TrimSpace(commandLines), "\n"), direct("release", released), direct("current version", current))
}

// compareOutputs checks that the other clients get the reference's exit codes and JSON fields.
func compareOutputs(t *testing.T, lines []string, reference client, others ...client) {
	t.Helper()
	dir := t.TempDir()
	write(t, filepath.Join(dir, "jobs.yaml"), "jobs:\n  - {id: a, schedule: every 1h, handler: log}\n  - {id: b, schedule: cron 0 3 * * * UTC, handler: log}\n")
	write(t, filepath.Join(dir, "bad.yaml"), "jobs:\n  - {id: a, schedule: every 1h, handler: log, overlap: maybe}\n")
	write(t, filepath.Join(dir, "days.txt"), holidays())
	codes := map[int]int{}
	for _, line := range lines {
		if directive, ok := directives[words(line)[0]]; ok {
			for _, c := range append([]client{reference}, others...) {
				directive(c, t, words(line)[1:])
			}
			continue
		}
		old := call(t, reference.bin, dir, reference.url, line)
		codes[old.code]++
		for _, c := range others {
			for _, what := range differences(t, old, call(t, c.bin, dir, c.url, line)) {
				t.Errorf("%s: belfry %s: %s", c.name, line, what)
			}
		}
	}
	if codes[0] < 30 || codes[1] < 5 || codes[2] < 5 {
		t.Errorf("exit codes of the release: %v; want more of each", codes)
	}
}

// differences compares the exit codes of two commands, and their fields if they print JSON.
func differences(t *testing.T, old, now result) []string {
	t.Helper()
	if old.code != now.code {
		if isDeliberate(old.line) {
			return nil
		}
		return []string{fmt.Sprintf("exit code %d, not %d\n%s%s", now.code, old.code, now.errors, old.errors)}
	}
	if !strings.HasSuffix(old.line, "-o json") && !strings.Contains(old.line, "-o json --") {
		return nil
	}
	return lacks("$", old.json(t), now.json(t), false)
}

// directives are the lines of a script that are not commands.
var directives = map[string]func(client, *testing.T, []string){"START": client.start, "FINISH": client.finish}

// start starts pods that run no jobs.
func (c client) start(t *testing.T, names []string) {
	t.Helper()
	for _, name := range names {
		startServing(t, c.pods, c.store, name, "--queues", "none")
	}
}

// finish runs a pod until each job has an outcome and no work left.
func (c client) finish(t *testing.T, jobs []string) {
	t.Helper()
	p := startServing(t, c.pods, c.store, "worker")
	for _, id := range jobs {
		waitfor.Condition(t, id+" has finished", func() bool {
			job, _ := must(t, c.pods, c.store, "job get "+id+" -o json").json(t).(map[string]any)
			return job["recent"] != nil && job["pending"] == nil && job["downstream"] == nil
		})
	}
	stop(p)
	waitfor.Condition(t, "the stopped pods are no longer listed", func() bool {
		return !slices.ContainsFunc(list(t, c.pods, c.store, "pods"), func(pod map[string]any) bool {
			return pod["name"] == "worker" || pod["name"] == "brief"
		})
	})
}
