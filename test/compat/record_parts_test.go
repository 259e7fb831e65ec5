package compat_test

import (
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A recordedPart stores the data of one feature. The pod "writer" serves only the default queue, so
// runs in other queues keep waiting.
type recordedPart struct {
	early  func(*recorder)   // runs while a first pod works; on Raft, the snapshot has this data
	during func(*recorder)   // runs while the pod "writer" works
	last   func(*recorder)   // runs when that pod has done its work
	after  func(*recorder)   // runs when that pod has ended
	views  map[string]string // commands that show the data, and a text that the output must contain
}

// recordedParts has the parts that a recorder can store. [storedParts] has their checks.
var recordedParts = map[string]recordedPart{
	"jobs": {
		early:  (*recorder).storeHistory,
		during: (*recorder).startLongRun,
		views:  map[string]string{"job list": "zwölf", "runs fails": "broken"},
	},
	"features": {
		early:  (*recorder).storeFeatures,
		during: (*recorder).leaveWork,
		// Without a pod, the downstream run of the cancelled run stays in the upstream job's record.
		after: script("job cancel retrying\njob cancel belfry:notify --all"),
		views: map[string]string{"calendar list": "holidays", "calendar get holidays": "closed", "runs skipped": "skipped", "runs everywhere": "succeeded"},
	},
	"secrets":         {after: script(secretJob("secret", secretPayload))},
	"secret-tasks":    {after: script(secretTask("secret", secretPayload))},
	"literal-secrets": {after: script(secretJob("literal", literalPayload) + "\n" + secretTask("literal", literalPayload))},
	"operations":      {during: (*recorder).storeOperations, last: script("maintenance cordon writer --reason kernel"), views: operationViews},
	"backlog": {
		// The job "holder" of the part "features" occupies the group db.
		during: script("task enqueue --id backlog0 --group db -- sh DIR/program"),
		after: script(`task enqueue --id backlog1 -- sh DIR/program
			task enqueue --id backlog2 --priority 7 -- sh DIR/program
			task enqueue --id backlog3 --group paced --group-rate 9/1s -- sh DIR/program
			task enqueue --id backlog4 --at +1s -- sh DIR/program`),
	},
	"declarations": {views: map[string]string{"job get declared/old": "billing"}},
	"lanes": {
		during: (*recorder).startJoin,
		last:   script("maintenance hold --reason upgrade"),
		after:  (*recorder).fillLanes,
		views:  map[string]string{"job list": "late-union", "task list": "exec~three", "job get report": "orders"},
	},
	"overrides": {
		during: func(r *recorder) {
			r.step("groups set throttled --rate 100/1m\ntask enqueue --id throttled --group throttled -- sh DIR/program", "exec~throttled")
			r.storeOverrides(r.bin, "stored")
		},
		views: map[string]string{"job get stored/resend": "C-7", "job export --prefix stored/": "jitter", "maintenance status": "campaign"},
	},
	"erasure": {
		during: func(r *recorder) {
			r.step("task enqueue --id erased --group gone --retry-max 0 -- sh DIR/program fail", "exec~erased")
			r.pending(r.bin, 0, "exec~erased")
			r.do(r.bin, "task delete --group gone --erase-errors --yes")
		},
	},
	"irregular-runs": {
		during: func(r *recorder) {
			r.step(`job add irregular --at `+farFuture+` --params "[{name: who, default: ann}]" -- sh DIR/program fail
				job run irregular --param who=bob`, "irregular")
		},
		views: map[string]string{"job get irregular": "bob"},
	},
	"roster":   {during: (*recorder).startFleet},
	"problems": {after: func(r *recorder) { r.runProgram("problems", r.s.client, openProblems) }}, // a pod needs minutes to find one
}

func script(lines string) func(*recorder) { return func(r *recorder) { r.do(r.bin, lines) } }

// store stores the parts, ends the pod "writer" with end, and takes the views.
func (r *recorder) store(parts []string, end func(*proctest.Pod)) {
	r.Parts = parts
	r.startWebhook("unreported")
	r.write("declared.yaml", declaredJobs("declared/old"))
	flags, texts := "", map[string]string{}
	for _, name := range parts {
		flags += " " + podFlags[name]
		maps.Copy(texts, recordedParts[name].views)
	}
	each := func(phase func(recordedPart) func(*recorder)) {
		for _, name := range parts {
			if f := phase(recordedParts[name]); f != nil {
				f(r)
			}
		}
	}

	p := r.startPod("first", "")
	each(func(part recordedPart) func(*recorder) { return part.early })
	p.Stop()
	if r.s.kind == "raft" {
		r.snapshot()
	}

	p = r.startPod("writer", flags)
	each(func(part recordedPart) func(*recorder) { return part.during })
	for job := range r.want {
		if job != "long" && job != "holder" {
			waitfor.Condition(r.t, job+" has ended", func() bool {
				return !strings.Contains(call(r.t, r.bin, r.dir, r.s.client, "job get "+job+" -o json").out, `"pending": [`)
			})
		}
	}
	each(func(part recordedPart) func(*recorder) { return part.last })
	end(p)
	for _, p := range r.fleet {
		p.Kill()
	}

	if r.s.kind == "raft" { // the store is unavailable without a member
		defer r.startPod("idle", "--queues none").Kill()
	}
	each(func(part recordedPart) func(*recorder) { return part.after })
	r.Views = r.views(r.bin, texts)
	r.expect(r.want)
}

// startPod starts a pod and waits until it is listed. Each check must wait for the session TTL of the
// killed pods, so it is short.
func (r *recorder) startPod(name, flags string) *proctest.Pod {
	p := r.start(r.bin, "pod --session-ttl 5s --name "+name+" "+flags)
	waitfor.Condition(r.t, name+" serves", func() bool {
		if !p.Running() {
			r.t.Fatalf("the pod %s has ended", name)
		}
		return strings.Contains(call(r.t, r.bin, r.dir, r.s.client, "pods -o json").out, `"`+name+`"`)
	})
	return p
}

// step runs commands, and waits for one more execution of each job in runs.
func (r *recorder) step(script, runs string) {
	r.t.Helper()
	r.do(r.bin, script)
	for job := range strings.FieldsSeq(runs) {
		r.want[job]++
	}
	r.expect(r.want)
}

func (r *recorder) storeHistory() {
	r.do(r.bin, `job add often --every 1s --keep 50 --handler log --payload {"message":"zwölf"} --label team=a
		job add fails --every 1s --retry-max 1 --retry-delay 100ms --recover rerun -- sh -c "echo broken >&2; exit 3"
		job add later --at `+farFuture+` --handler log --timeout 5s
		job add weekdays --cron "30 2 * * MON-FRI" --tz Europe/Paris --misfire all --misfire-limit 7 --overlap queue --handler log
		job add paused --every 1s --handler log
		job pause paused`)
	r.addSoon("soon", "--handler log")
	waitfor.Condition(r.t, "the jobs have a history", func() bool {
		return countField(r.t, r.s, r.bin, "fails", "recent") > 2 && countField(r.t, r.s, r.bin, "soon", "recent") == 1
	})
	r.do(r.bin, "job pause often\njob pause fails")
	r.pending(r.bin, 0, "often", "fails")
}

func (r *recorder) startLongRun() {
	r.addSoon("overdue", "--queue later -- sh ./program")
	r.addSoon("long", "--recover rerun -- sh ./program hold")
	r.step("", "long")
}

// addSoon adds a one-off job. The command fails if the job's time passes before the job is stored.
func (r *recorder) addSoon(id, flags string) {
	waitfor.Condition(r.t, id+" is stored", func() bool {
		return call(r.t, r.bin, r.dir, r.s.client, "job add "+id+" --at +2s "+flags).code == 0
	})
}

func (r *recorder) storeFeatures() {
	r.write("holidays.txt", time.Now().AddDate(0, 0, -2).Format(time.DateOnly)+"..2099-12-31 closed\n")
	r.do(r.bin, `calendar put holidays holidays.txt
		job add excluded --cron "* * * * * *" --tz UTC --days-off holidays -- sh DIR/program
		job add skipped --every 1s --queue later -- sh DIR/program
		job skip skipped --until `+farFuture+` --reason maintenance
		job add holder --schedule manual --group db -- sh DIR/program hold
		job add waiter --schedule manual --group db -- sh DIR/program
		job add down --schedule manual --queue later -- sh DIR/program
		job add up --schedule manual --on-success down -- sh DIR/program
		job add cleanup --schedule manual -- sh DIR/program
		job add retrying --schedule manual --retry-max 1 --retry-delay 1h --on-end cleanup -- false
		job add everywhere --schedule manual --every-pod zone=a -- sh DIR/program
		job add reported --schedule manual --label page=yes -- false
		job add unreported --schedule manual --label page=yes -- false`)
}

// leaveWork brings the jobs of storeFeatures into their waiting states.
func (r *recorder) leaveWork() {
	r.step("job run holder\njob run up\njob run up\njob run retrying\njob run everywhere\njob run reported", "holder up up everywhere")
	r.pending(r.bin, 0, "reported", "everywhere")
	r.do(r.bin, "job run waiter\njob run unreported")
	r.pending(r.bin, 2, "down")
	r.pending(r.bin, 0, "unreported")
	r.do(r.bin, "job run belfry:notify")
	r.views(r.bin, map[string]string{"job get retrying": `"waiting"`, "job get belfry:notify": `"waiting"`}) // both wait for a retry
}

// fromEnv makes a payload read its secret from the pod's environment, which needs no path.
func fromEnv(payload string) string {
	return strings.Replace(payload, "file:DIR/pw", "env:STORED_PW", 1)
}

func secretJob(id, payload string) string {
	return fmt.Sprintf("job add %[1]s --schedule manual --handler exec --payload %s\njob run %[1]s", id, fromEnv(payload))
}

func secretTask(id, payload string) string {
	return fmt.Sprintf("task enqueue exec --id %s --payload %s", id, fromEnv(payload))
}

func (r *recorder) storeOperations() {
	r.step(storedOperations, "exec~done exec~failed")
	r.Tokens = r.createTokens(r.bin)
}

func (r *recorder) startJoin() {
	r.importLaneJobs(r.bin)
	r.step(discardedTask+"\njob run orders", "exec~discarded orders poll union")
	r.awaitJoin(r.bin)
	r.do(r.bin, "job pause poll") // it would be due again in an hour
}

func (r *recorder) fillLanes() {
	soon := time.Now().UTC().Add(20 * time.Second).Format("5 4 15") // a frequent schedule would take long to catch up
	r.write("late.yaml", `jobs:
  - {id: late-poll, schedule: every 1h after completion, max_runs: 1, handler: exec, payload: {argv: [sh, DIR/program]}}
  - {id: late-union, schedule: [cron `+soon+` * * * UTC, cron 0 3 1 1 * UTC], max_runs: 1, handler: exec, payload: {argv: [sh, DIR/program]}}
`)
	r.do(r.bin, `job import late.yaml
		job add typed --cron "`+soon+` * * *" --tz UTC --handler log --payload {"message":"a&b"}
		`+laneTasks)
}

// startFleet starts enough pods that they share their sessions through the roster.
func (r *recorder) startFleet() {
	for i := range 9 {
		r.fleet = append(r.fleet, r.startPod(fmt.Sprint("fleet-", i), "--queues none"))
	}
	c := r.redisClient()
	waitfor.Condition(r.t, "a pod has written the roster", func() bool { return hasRecord(r.t.Context(), c, "roster") })
}
