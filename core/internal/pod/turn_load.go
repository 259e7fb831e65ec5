package pod

import (
	"context"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// Limits of the reads that load the definitions of tasks.
const (
	maxLoads         = 2 // reads in flight
	maxLoadTasks     = 128
	maxLoadBytes     = 4 << 20
	unknownTaskBytes = 64 << 10 // the assumed size of a definition until one has been read
)

// loadTurns reads the records of the tasks that have got a worker.
func (pod *Pod) loadTurns() {
	lanes := &pod.lanes
	for len(lanes.toLoad) > 0 && lanes.loads < maxLoads {
		var keys []string
		for size := 0; len(keys) < min(len(lanes.toLoad), maxLoadTasks) && size < maxLoadBytes; {
			t := lanes.toLoad[len(keys)]
			keys = append(keys, t.task.key)
			size += t.lane.taskBytes
		}
		turns := slices.Clone(lanes.toLoad[:len(keys)])
		lanes.toLoad = slices.Delete(lanes.toLoad, 0, len(keys))
		lanes.loads++

		pod.readInBackground(func(ctx context.Context, r *dueReader) func(clock.Reading) {
			recs, err := r.get(ctx, storetype.GetQuery{Keys: keys, Spec: true})
			if err != nil {
				r.reportError(err)
				return func(now clock.Reading) { pod.handleFailedLoad(turns, now) }
			}
			recs = withSpec(recs)
			jobs := r.decode(ctx, recs)
			var unsupported []step.LaneEntry
			if len(jobs) < len(recs) {
				unsupported = r.unsupportedHeads(recs)
			}
			return func(now clock.Reading) {
				pod.awaitNewerPod(unsupported, now)
				pod.handleLoad(turns, jobs, now)
			}
		})
	}
}

func (l *heldLane) noteSize(job *heldJob) {
	l.taskBytes = max(job.spec.Payload.Len(), l.taskBytes-l.taskBytes/16)
}

// preload reads the next records of a lane whose tasks start in quick succession, so that workers
// do not wait for the read. The page size of a lane grows with its speed.
func (pod *Pod) preload(l *heldLane) {
	ahead := min(len(l.tasks), l.pageSize/2, 2*pod.opts.Concurrency, maxLoadBytes/l.taskBytes)
	needed := func(task *waitingTask) bool { return task.loaded == nil && !task.preloaded }
	if l.preloading || l.id.Group != "" || ahead <= minLanePage || !needed(l.tasks[ahead/2]) {
		return
	}

	var keys []string
	tasks := map[string]*waitingTask{}
	for _, task := range l.tasks[ahead/2 : ahead] { // the earlier tasks would start before the read returns
		if needed(task) {
			task.preloaded = true
			tasks[task.key] = task
			keys = append(keys, task.key)
		}
	}
	l.preloading = true
	pod.readInBackground(func(ctx context.Context, r *dueReader) func(clock.Reading) {
		recs, _ := r.get(ctx, storetype.GetQuery{Keys: keys, Spec: true}) // the turns load what is missing
		jobs := r.decode(ctx, withSpec(recs))
		return func(clock.Reading) {
			l.preloading = false
			for _, job := range jobs {
				tasks[job.rec.Key].loaded = job
				l.noteSize(job)
			}
		}
	})
}

func (pod *Pod) handleFailedLoad(turns []*turn, now clock.Reading) {
	pod.lanes.loads--
	pod.lanes.failedAt = now.Mono
	for _, t := range turns {
		if t.stage == stageLoading && t.job == nil && t.task.width != 1 { // the task must not block its lane
			t.lane.rewind(t.task.at)
			t.lane.retryAt = now.Store + laneRetry
			pod.endTurn(t, nil, now)
			continue
		}
		t.task.ready = now.Store + laneRetry
		pod.cancelTurn(t, now)
	}
}

// handleLoad continues the turns of a read. jobs has the same order, but lacks the records that are
// missing or unreadable.
func (pod *Pod) handleLoad(turns []*turn, jobs []*heldJob, now clock.Reading) {
	pod.lanes.loads--
	for _, t := range turns {
		job := &heldJob{}
		if len(jobs) > 0 && jobs[0].rec.Key == t.task.key {
			job = jobs[0]
			jobs = jobs[1:]
			t.lane.noteSize(job)
		}
		if t.stage == stageLoading {
			pod.handleLoaded(t, job, now)
		}
	}
}

// handleLoaded queues the claim of a task if its record still waits at the same position.
func (pod *Pod) handleLoaded(t *turn, job *heldJob, now clock.Reading) {
	entry, inLane := job.laneEntry(now.Store)
	waits := inLane && entry.Lane() == t.lane.id && entry.At == t.task.at && entry.Ready <= now.Store
	held := pod.jobs.byKey[t.task.key]
	unchanged := held == t.job && (held == nil || held.rec.Version == job.rec.Version)
	if !waits || !unchanged || !pod.canRun(job.spec) {
		unusable := job.spec == nil || step.InLane(&job.rec) && !inLane
		if unusable && t.lane.id.Group != "" {
			t.lane.skipped = append(t.lane.skipped, t.task.key)
		}
		pod.settleTurn(t, job, now)
		if t.job != nil {
			pod.forget(t.job)
		}
		if job.spec != nil && step.InLane(&job.rec) && !waits {
			pod.handleRecord(job, now) // the record may belong elsewhere
		}
		return
	}

	if held == nil {
		t.job = job
		job.turn = t
		job.takenFrom = job.due
		pod.jobs.byKey[job.rec.Key] = job
	}
	t.job.spec = job.spec
	t.unloaded = false
	pod.lanes.queueClaim(t, now.Mono)
}
