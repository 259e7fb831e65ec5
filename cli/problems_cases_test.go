package cli

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/health"
)

func addLargePod(x *site) { x.start(core.Options{Name: "large", Concurrency: 200}) }

func restartPod(x *site) { x.start(core.Options{Name: "a"}) }

// hang makes the jobs and tasks hang whose IDs contain the given text, in every attempt.
func hang(text string) siteFaults {
	return siteFaults{work: func(ctx context.Context, run core.Run) error {
		if strings.Contains(run.Job, text) {
			return take(24*time.Hour)(ctx, run)
		}
		return nil
	}}
}

// occupyWorkers fills the pod "a" with tasks that hang.
func occupyWorkers(x *site) {
	x.inject(hang("hung"))
	x.enqueue(1, core.Task{ID: "hung-1"})
	x.enqueue(1, core.Task{ID: "hung-2"})
	x.wait(time.Second)
}

// failNight adds the nightly job "j", and lets its first run fail.
func failNight(x *site) {
	x.inject(siteFaults{work: failAlways})
	x.must(x.client.Put(x.t.Context(), nightly("j", "1 0 * * *")))
}

func nightly(id, cron string, onSuccess ...string) core.Job {
	return core.Job{ID: id, Handler: "work", Queue: "q", Schedule: core.Cron(cron, "UTC"), OnSuccess: onSuccess, Params: customerParam()}
}

// crashBesideTasks crashes the pod "a" repeatedly while it runs long tasks, whose IDs count from 1.
func crashBesideTasks(x *site, tasks, crashes int) {
	x.inject(siteFaults{work: take(24 * time.Hour)})
	for i := range tasks {
		x.enqueue(1, core.Task{ID: strconv.Itoa(i + 1)})
	}
	for range crashes {
		x.wait(time.Minute)
		x.crash("a")
		restartPod(x)
	}
}

// crashUntilTaskIsLost crashes the pod "a" whenever it runs the task "work~1".
func crashUntilTaskIsLost(x *site) { crashBesideTasks(x, 1, 6) }

// failOneExtract adds the join "j", and lets one of its two nightly jobs fail.
func failOneExtract(x *site) {
	x.must(x.client.Put(x.t.Context(),
		core.Job{ID: "j", Handler: "work", Queue: "q", Schedule: core.Manual(), Requires: []string{"orders", "stock"}, RequiresWithin: 2 * time.Minute},
		nightly("orders", "1 0 * * *", "j"), nightly("stock", "2 0 * * *", "j")))
	x.wait(90 * time.Second)
	x.inject(siteFaults{work: failAlways})
	x.wait(10 * time.Minute)
	x.repair()
}

func jobProblemCases() []problemCase {
	return []problemCase{
		{
			kind: health.JobUnreadable, severity: health.Severe, notifies: true, why: "j", advice: "belfry job delete",
			create: func(x *site) {
				x.must(x.client.Put(x.t.Context(), core.Job{ID: "j", Handler: "work", Schedule: core.Cron("0 9 * * *", "Asia/Tokyo")}))
				x.corrupt("j", "Asia/Tokyo", "Mars/Base")
			},
		},
		{
			kind: health.JobUnserved, severity: health.Severe, notifies: true, why: "j", advice: "belfry maintenance uncordon",
			create: func(x *site) {
				x.addJob("j --every 1m")
				x.run("maintenance cordon a")
			},
		},
		{
			kind: health.JobUnserved, severity: health.Notice, why: "j", advice: "start a pod with --queues q",
			create: func(x *site) {
				x.addJob("j --every 1m")
				x.run("maintenance hold --queue q --reason move")
				x.pods["a"].stop()
			},
			fix: restartPod,
		},
		{
			kind: health.JobOverdue, severity: health.Severe, notifies: true, why: "j", advice: "start another pod",
			create: func(x *site) {
				occupyWorkers(x)
				x.addJob("j --every 10s")
			},
			endedBy: []string{workerRestart}, // the job gets a worker before the tasks do
			fix:     addLargePod,
		},
		{
			kind: health.JobOverdue, severity: health.Severe, notifies: true, why: "j", advice: "check the pods' logs",
			create: func(x *site) {
				x.inject(siteFaults{blindPod: "a"})
				x.addJob("j --every 10s")
			},
			fix: (*site).repair,
		},
		{
			kind: health.JobHung, severity: health.Severe, notifies: true, why: "j", advice: "belfry job cancel",
			create: func(x *site) {
				x.addJob("j --every 10s --recover rerun")
				x.inject(hang("j"))
			},
			showsLate: true,
			fix:       (*site).repair,
		},
		{
			kind: health.JobHung, severity: health.Severe, notifies: true, why: "j", advice: "belfry job cancel",
			create: func(x *site) {
				x.inject(siteFaults{work: take(time.Second)})
				x.must(x.client.Put(x.t.Context(), nightly("j", "1 0 * * *")))
				x.run("job run j")
				x.wait(10 * time.Second)
				x.inject(hang("j"))
				x.wait(11 * time.Minute)
			},
			endedBy: []string{workerRestart}, // the run is lost, so the job is failing instead
		},
		{
			kind: health.JobBackpressure, severity: health.Severe, notifies: true, why: "j", advice: "belfry job cancel",
			create: func(x *site) {
				x.start(core.Options{Name: "a", Concurrency: 100})
				x.inject(siteFaults{work: take(24 * time.Hour)})
				x.addJob("j --every 2s --overlap allow --recover rerun")
			},
			fix: (*site).repair,
		},
		{
			kind: health.JobFailing, severity: health.Severe, notifies: true, why: "j", advice: "belfry job run",
			create: failNight,
			fix:    (*site).repair,
		},
		{
			kind: health.JobRunFailed, severity: health.Notice, notifies: true, why: "j", advice: "belfry job backfill",
			create: func(x *site) {
				x.addJob("j --every 24h")
				x.wait(time.Minute)
				x.run("job run j")
				x.wait(time.Minute)
				x.inject(siteFaults{work: failAlways})
				x.run("job backfill j --from -48h --to -24h")
			},
			fix: (*site).repair,
		},
		{
			kind: health.JobFailing, severity: health.Notice, notifies: true, why: "j", advice: "belfry job run",
			create: func(x *site) {
				x.addJob("j --schedule manual")
				x.inject(siteFaults{work: failAlways})
				x.run("job run j")
			},
			endedBy: []string{customRun}, // such a job has no other work
			fix:     (*site).repair,
		},
		{
			kind: health.JobBlocked, severity: health.Severe, notifies: true, why: "j", advice: "belfry job resume",
			create: func(x *site) {
				x.addJob("up --every 1m --on-success j")
				x.addJob("j --requires up")
				x.run("job pause up")
			},
		},
		// The receiver already knows that the extract has failed.
		{
			kind: health.JobBlocked, severity: health.Severe, why: "j", advice: "belfry job backfill",
			create: failOneExtract,
		},
		{
			kind: health.JobBlocked, severity: health.Severe, notifies: true, why: "j", advice: "belfry job backfill",
			create: func(x *site) {
				failOneExtract(x)
				x.run("job run stock")
			},
		},
		{
			kind: health.JobSilent, severity: health.Severe, notifies: true, why: "j", advice: "belfry job run",
			create: func(x *site) {
				x.must(x.client.Put(x.t.Context(), nightly("j", "0 12 * * *")))
				x.run("job update j --label success-within=5m")
			},
		},
		{
			kind: health.JobSilent, severity: health.Severe, notifies: true, why: "j", advice: "belfry job update",
			create: func(x *site) { x.addJob("j --schedule manual --label success-within=25") },
		},
		{
			kind: health.JobAhead, severity: health.Severe, notifies: true, why: "j", advice: "until it resumes",
			create: func(x *site) {
				x.addJob("j --every 1m --keep -1")
				x.corrupt("j", `"c":\d+`, fmt.Sprint(`"c":`, time.Now().Truncate(time.Minute).Add(25*time.Minute).UnixMicro()))
			},
			fix: func(x *site) { x.wait(9 * time.Minute) },
		},
		{
			kind: health.JobMiscounted, severity: health.Severe, notifies: true, why: "j", advice: "belfry job delete",
			create: func(x *site) {
				x.addJob("j --schedule manual")
				x.corrupt("j", `"n":\[\d*`, `"n":[7`)
			},
		},
		{
			kind: health.JobSkipping, severity: health.Notice, why: "j", advice: "less often",
			create: func(x *site) {
				x.inject(siteFaults{work: take(3 * time.Second)})
				x.addJob("j --every 2s")
			},
			fix: func(x *site) { x.run("job update j --every 4s") },
		},
		{
			kind: health.JobSetting, severity: health.Notice, why: "j", advice: "--requires-within",
			create: func(x *site) {
				x.addJob("sales --every 1h --on-success j")
				x.addJob("stock --every 1h --on-success j")
				x.addJob("j --requires sales --requires stock")
			},
			fix: func(x *site) { x.run("job update j --requires-within 59m") },
		},
		{
			kind: health.JobRemoved, severity: health.Notice, why: "j", advice: "belfry job delete",
			create: func(x *site) {
				path := x.file("jobs: [{id: j, schedule: every 1h, handler: work}]")
				x.run("job import " + path)
				x.must(os.WriteFile(path, []byte("jobs: [{id: k, schedule: every 1h, handler: work}]"), 0o600))
				x.run("job import " + path)
			},
		},
	}
}

func taskProblemCases() []problemCase {
	return []problemCase{
		{
			kind: health.TasksUnreadable, severity: health.Severe, notifies: true, why: "work~1", advice: "belfry task delete",
			create: func(x *site) {
				x.enqueue(1, core.Task{ID: "1", Queue: "other", Payload: core.Bytes([]byte("intact"))})
				x.corrupt("work~1", "intact", "broken")
			},
		},
		{
			kind: health.TasksUnserved, severity: health.Severe, notifies: true, why: "renamed~1", advice: "belfry task cancel",
			create: func(x *site) {
				x.inject(siteFaults{work: take(5 * time.Second)})
				x.enqueue(1500, core.Task{}) // a backlog that must not hide the task
				x.enqueue(1, core.Task{ID: "1", Handler: "renamed"})
			},
		},
		{
			kind: health.TasksFailing, severity: health.Severe, notifies: true, why: "work~1", advice: "belfry task retry",
			create: func(x *site) {
				x.inject(siteFaults{work: failAlways})
				x.enqueue(1, core.Task{ID: "1"})
				x.enqueue(10, core.Task{})
			},
			fix: (*site).repair,
		},
		{
			kind: health.TasksFailing, severity: health.Notice, why: "work~1", advice: "belfry task retry",
			create: func(x *site) {
				x.inject(siteFaults{work: failAlways})
				x.enqueue(1, core.Task{ID: "1"})
			},
			fix: (*site).repair,
		},
		{
			kind: health.TasksStalled, severity: health.Severe, notifies: true, why: "work~1", advice: "start more pods",
			create: func(x *site) {
				occupyWorkers(x)
				x.enqueue(1, core.Task{ID: "1"})
				x.wait(time.Minute)
			},
			fix: addLargePod,
		},
		{kind: health.TasksStalled, severity: health.Severe, notifies: true, why: "work~2", advice: "belfry task cancel", create: hangFirstOrderedTask},
		{kind: health.TasksStalled, severity: health.Severe, notifies: true, why: "work~1", advice: "belfry job resume", create: pauseFirstOrderedTask},
		{
			kind: health.TasksOld, severity: health.Severe, notifies: true, why: "work~1", advice: "let these tasks finish",
			create: func(x *site) {
				x.run("maintenance hold --queue q --reason repair")
				x.pods["a"].stop()
				x.pods["monitor"].stop()
				x.enqueue(1, core.Task{ID: "1"})
				x.wait(41 * 24 * time.Hour)
				x.start(core.Options{Name: "monitor", Queues: []string{core.DefaultQueue}})
			},
			fix: func(x *site) { x.run("task cancel work~1") },
		},
		{
			kind: health.TasksLate, severity: health.Severe, notifies: true, why: "work~1", advice: "start more pods",
			create: func(x *site) {
				x.start(core.Options{Name: "a", QueueMaxWaits: map[string]time.Duration{"q": time.Minute}})
				x.inject(siteFaults{work: take(10 * time.Second)})
				x.enqueue(400, core.Task{})
				x.wait(time.Second)
				x.enqueue(1, core.Task{ID: "1"})
			},
			fix: addLargePod,
		},
		{
			kind: health.TasksGrowing, severity: health.Severe, notifies: true, why: "work~1", advice: "start more pods",
			create: func(x *site) {
				x.inject(siteFaults{work: take(10 * time.Second)})
				for minute := range 55 {
					x.enqueue(20, core.Task{At: time.Now().Add(time.Duration(minute) * time.Minute)})
				}
				x.wait(30 * time.Minute)
				x.enqueue(1, core.Task{ID: "1"})
			},
			fix: addLargePod,
		},
		{
			kind: health.TaskCrashes, severity: health.Severe, notifies: true, why: "work~1", advice: "belfry task delete",
			create: crashUntilTaskIsLost,
		},
		{
			kind: health.TasksFailed, severity: health.Notice, notifies: true, advice: "belfry task retry",
			create: func(x *site) {
				x.inject(siteFaults{work: failAlways})
				x.enqueue(2, core.Task{Retry: core.Retry{Max: -1}})
			},
			fix: (*site).repair,
		},
	}
}

// breakPod lets tasks fail on the pod "a", and succeed on a second pod.
func breakPod(x *site) {
	x.start(core.Options{Name: "b"})
	x.wait(5 * time.Second)
	x.inject(siteFaults{work: func(ctx context.Context, run core.Run) error {
		if run.Pod == "a" {
			return failAlways(ctx, run)
		}
		return take(time.Second)(ctx, run)
	}})
	x.enqueue(80, core.Task{})
}

func podProblemCases() []problemCase {
	return []problemCase{
		{
			kind: health.PodFailing, severity: health.Severe, notifies: true, advice: "belfry maintenance cordon",
			create: breakPod,
		},
		{
			kind: health.PodSilent, severity: health.Severe, notifies: true, advice: "when its session expires",
			create: func(x *site) {
				x.start(core.Options{Name: "a", SessionTTL: 10 * time.Minute})
				occupyWorkers(x)
				x.wait(5 * time.Second)
				x.crash("a")
			},
			endedBy: []string{workerRestart},
			fix:     func(x *site) { x.wait(time.Minute) },
		},
		{
			kind: health.PodStuck, severity: health.Severe, notifies: true, advice: "restart the pod",
			create: func(x *site) {
				x.inject(siteFaults{work: func(context.Context, core.Run) error {
					<-x.t.Context().Done()
					return nil
				}})
				x.enqueue(1, core.Task{Timeout: time.Second, Retry: core.Retry{Max: -1}})
			},
			endedBy: []string{workerRestart},
			fix:     restartPod,
		},
		{
			kind: health.PodSuspects, severity: health.Notice, advice: "start more pods",
			create: func(x *site) { crashBesideTasks(x, 2, 5) },
			fix:    func(x *site) { x.start(core.Options{Name: "b"}); x.wait(time.Minute) },
		},
		{
			kind: health.PodConfig, severity: health.Severe, notifies: true, advice: "correct the cause",
			create: func(x *site) {
				x.configure("a", func(pod *sitePod) {
					admin.New(pod.Scheduler).ReportProblems(func() []string { return []string{"cannot load the jobs file"} })
				})
			},
			fix: func(x *site) { admin.New(x.pods["a"].Scheduler).ReportProblems(func() []string { return nil }) },
		},
		{
			kind: health.PodClock, severity: health.Severe, notifies: true, advice: "synchronize the clock",
			create: func(x *site) {
				x.start(core.Options{Name: "a", Now: func() time.Time { return time.Now().Add(time.Hour) }})
			},
			fix: restartPod,
		},
		{
			kind: health.PodFull, severity: health.Notice, advice: "increase --concurrency",
			create: occupyWorkers,
			fix:    func(x *site) { x.start(core.Options{Name: "a", Concurrency: 4}) },
		},
		{
			kind: health.PodDraining, severity: health.Notice, advice: "wait for its runs",
			create: func(x *site) {
				x.start(core.Options{Name: "a", Drain: time.Hour})
				x.inject(siteFaults{work: take(17 * time.Minute)})
				x.enqueue(1, core.Task{ID: "1"})
				x.wait(5 * time.Second)
				x.pods["a"].drain()
			},
			endedBy: []string{workerRestart},
			fix:     func(x *site) { x.wait(2 * time.Minute) },
		},
		{
			kind: health.PodCordoned, severity: health.Notice, advice: "belfry maintenance uncordon",
			create: func(x *site) { x.run("maintenance cordon a") },
		},
	}
}

// storeProblemCases injects the findings of a store, which the tests of each backend cause on real servers.
func storeProblemCases() []problemCase {
	return []problemCase{
		{
			kind: health.StoreDown, severity: health.Severe, only: []string{"metrics"}, advice: "servers are running",
			create: func(x *site) { x.inject(siteFaults{down: true}) },
			fix:    (*site).repair,
		},
		{
			kind: health.StoreRollback, severity: health.Severe, only: []string{"doctor", "metrics"}, advice: "belfry adopt",
			create: func(x *site) {
				x.data.Empty()
				if text := x.get("/readyz"); !strings.Contains(text, "rolled back") {
					x.t.Errorf("/readyz: %s", text)
				}
			},
			endedBy: []string{workerRestart}, // new pods accept the data, and so claim again
		},
		{
			kind: health.StoreRollback, severity: health.Severe, notifies: true, advice: "restore newer data",
			create: func(x *site) { x.inject(siteFaults{rollback: "the store has lost writes"}) },
			fix:    (*site).repair,
		},
		// The pods of this case start on standby, where the notifier does not run.
		{
			kind: health.Migrating, severity: health.Severe, advice: "belfry migrate --abandon",
			create: func(x *site) { x.addJob("j --every 1m") },
		},
		{
			kind: health.Archive, severity: health.Severe, notifies: true, advice: "credentials",
			create: func(x *site) {
				admin.New(x.pods["a"].Scheduler).ReportArchive(func() admintype.ArchiveStatus {
					return admintype.ArchiveStatus{Location: "s3://logs", Error: "access denied"}
				})
				x.pods["a"].configure = func(pod *sitePod) {
					admin.New(pod.Scheduler).ReportArchive(func() admintype.ArchiveStatus { return admintype.ArchiveStatus{Location: "s3://logs", Untested: true} })
				}
			},
			fix: func(x *site) {
				admin.New(x.pods["a"].Scheduler).ReportArchive(func() admintype.ArchiveStatus { return admintype.ArchiveStatus{Location: "s3://logs"} })
			},
		},
		{
			kind: health.StoreMembers, severity: health.Severe, notifies: true, advice: "restart it",
			create: func(x *site) {
				x.inject(siteFaults{findings: []core.Finding{{Topic: core.TopicMembers, Severe: true, Remedy: "restart it"}}})
			},
			fix: (*site).repair,
		},
		{
			kind: health.StoreSpace, severity: health.Notice, notifies: true, advice: "raise it",
			create: func(x *site) {
				x.inject(siteFaults{findings: []core.Finding{{Topic: core.TopicSpace, Remedy: "raise it"}}})
			},
			fix: (*site).repair,
		},
		{
			kind: health.StoreSetting, severity: health.Severe, notifies: true, advice: "enable it",
			create: func(x *site) {
				x.inject(siteFaults{findings: []core.Finding{{Setting: "appendonly", Severe: true, Remedy: "enable it"}}})
			},
			fix: (*site).repair,
		},
		{
			kind: health.Upgrading, severity: health.Notice, advice: "belfry upgrade finish",
			create: (*site).setLevel1,
		},
		{
			kind: health.Hold, severity: health.Notice, advice: "belfry maintenance resume",
			create: func(x *site) { x.run("maintenance hold --queue q --reason move") },
		},
		{
			kind: health.CalendarEnded, severity: health.Notice, advice: "belfry calendar put",
			create: func(x *site) {
				x.run("calendar put de " + x.file("1999-12-25\n"))
				x.must(x.client.Put(x.t.Context(), core.Job{ID: "j", Handler: "work", Schedule: core.Cron("0 9 * * *", "UTC"), DaysOff: []string{"de"}}))
			},
		},
		{
			kind: health.TokenExpiring, severity: health.Notice, advice: "belfry token revoke",
			create: func(x *site) {
				x.run("token create ci --role viewer --expires +2h")
				x.wait(90 * time.Minute)
			},
		},
		{
			kind: health.Connection, severity: health.Notice, only: []string{"doctor"}, advice: "check the network",
			create: func(x *site) { x.inject(siteFaults{latency: 200 * time.Millisecond}) },
			fix:    (*site).repair,
		},
	}
}
