//go:build linux

package scale_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// Each probe is a job with its own queue, which has the same name as the job.
const (
	probeHandler  = "probe"
	sharedProbe   = "probe-same-pods"
	separateProbe = "probe-own-pod"
	probeInterval = 200 * time.Millisecond
	probeTarget   = 250 * time.Millisecond
)

// burst makes all jobs due at one instant. After an outage, that instant is an hour before the pods
// start. Otherwise the pods are already running.
func (b *bench) burst(outage bool) {
	fire := time.Now().Add(-time.Hour)
	if !outage {
		fire = b.reachableFireTime()
	}
	fire = fire.Truncate(time.Second)
	b.duration("time to schedule the jobs", b.put(b.jobs, fire), 0, nil)
	log, err := openLog(logConfig{Dir: b.t.TempDir(), Jobs: b.jobs, Fire: fire})
	must(b.t, err)

	pods := b.startBurstPods(log.logConfig)
	began := time.Now()
	for _, p := range pods {
		p.ask("run")
	}
	for _, id := range []string{sharedProbe, separateProbe} {
		must(b.t, b.client.Put(b.t.Context(), core.Job{
			ID: id, Queue: id, Handler: probeHandler, Schedule: core.Every(probeInterval),
			Overlap: core.OverlapAllow, Misfire: core.Misfire{Mode: core.MisfireAll},
		}))
	}
	var problem error
	if !outage {
		if time.Now().After(fire) {
			fmt.Printf("the pods started %v after the fire time, so this burst resembles an outage\n", time.Since(fire))
		} else {
			began = fire
		}
	}
	b.profileAll("profile", pods)
	podCPU, storeCPU := b.cpuOfPods(pods[1:]), b.cpuOf(b.store.pids)
	if !b.awaitRuns(log, began) {
		problem = errors.New("the burst stalled")
	}
	ended := time.Now()
	b.profileAll("end profile", pods)
	b.duration("time until all jobs have run", ended.Sub(began), 0, problem)
	b.add("rate", float64(log.total.Load())/ended.Sub(began).Seconds(), "runs/s", 0, problem)
	b.duration("CPU time of the pods", b.cpuOfPods(pods[1:])-podCPU, 0, nil)
	b.duration("CPU time of the store", b.cpuOf(b.store.pids)-storeCPU, 0, nil)
	b.reportProbe(log, sharedProbe, "probe on the same pods", began, ended)
	b.reportProbe(log, separateProbe, "probe on its own pod", began, ended)

	peak := 0
	for _, p := range pods[1:] {
		peak = max(peak, peakRSS(p.Pid()))
	}
	b.memory("peak RSS of one pod", peak, 0)
	b.reportStoreMemory()
	_, err = b.client.DeleteAll(b.t.Context(), sharedProbe, separateProbe)
	must(b.t, err)
	for _, p := range pods {
		p.send("stop")
	}
	for _, p := range pods {
		p.response()
		p.Kill()
	}
	problem = log.check()
	b.add("runs, exactly one for each job", float64(log.total.Load()), "runs", 0, problem)
	must(b.t, problem)
}

// reachableFireTime returns a time by which all jobs can be written and the pods can start. It
// extrapolates from writing a sample.
func (b *bench) reachableFireTime() time.Time {
	sample := min(b.jobs, max(b.jobs/20, 10_000))
	estimate := b.put(sample, notDue()).Seconds() * float64(b.jobs) / float64(sample)
	return time.Now().Add(time.Duration(1.3*estimate*float64(time.Second)) + 3*time.Second)
}

// startBurstPods returns the pod of the separate probe, followed by the pods that run the burst.
// The pods have opened the store but are not running yet.
func (b *bench) startBurstPods(log logConfig) []*child {
	pods := make([]*child, 1+b.pods)
	for i := range pods {
		c := &childConfig{Name: fmt.Sprintf("%s-%d", b.phase, i), URL: b.store.url, Log: log, SessionTTL: b.sessionTTL, Queues: []string{core.DefaultQueue, sharedProbe}}
		c.Profile = filepath.Join(b.dir, c.Name+".pprof")
		if i == 0 {
			c.Queues = []string{separateProbe}
		}
		pods[i] = startChild(b.t, c)
	}
	for _, p := range pods {
		p.ask("heap")
	}
	return pods
}

// profileAll sends a profiling command to the pods and the Raft members if -profile is set.
func (b *bench) profileAll(command string, pods []*child) {
	if !b.profile {
		return
	}
	for _, p := range slices.Concat(pods[1:], b.store.members) {
		p.ask(command)
	}
}

func (b *bench) cpuOfPods(pods []*child) (sum time.Duration) {
	for _, p := range pods {
		sum += cpuTime(b.t, p.Pid())
	}
	return sum
}

func (b *bench) cpuOf(pids []int) (sum time.Duration) {
	for _, pid := range pids {
		sum += cpuTime(b.t, pid)
	}
	return sum
}

// awaitRuns waits until there are as many runs as jobs. It returns false if the burst makes no
// progress for [waitfor.Limit].
func (b *bench) awaitRuns(log *executionLog, began time.Time) bool {
	seen, advanced, printed := 0, began, began
	for tick := time.Tick(10 * time.Millisecond); time.Since(advanced) < waitfor.Limit; <-tick {
		if n := int(log.total.Load()); n > seen {
			seen, advanced = n, time.Now()
		}
		if seen >= b.jobs {
			return true
		}
		if time.Since(printed) > 15*time.Second {
			fmt.Printf("%d of %d jobs have run\n", seen, b.jobs)
			printed = time.Now()
		}
	}
	return false
}
