package bench

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/tcpproxy"
)

// A TaskLoad selects a named task workload for a [Comparison]. The package's README describes the
// workloads.
type TaskLoad struct {
	Name  string // such as "drain", "overload" or "busy-ordered"
	Tasks int    // number of tasks; 0 selects the default for the workload and the backend
}

// ParseTaskLoad parses "NAME" or "NAME=TASKS". It returns [core.ErrInvalid] for an unknown name or
// an invalid number.
func ParseTaskLoad(text string) (TaskLoad, error) {
	name, size, sized := strings.Cut(text, "=")
	if _, err := taskLoadNamed(name); err != nil || !sized {
		return TaskLoad{Name: name}, err
	}
	n, err := strconv.Atoi(size)
	if err != nil || n < 1 || n > maxLoadTasks {
		return TaskLoad{}, &core.FieldError{Field: "task-workloads", Problem: fmt.Sprintf("%q is not a valid number of tasks", size), Remedy: fmt.Sprintf("use 1 to %d", maxLoadTasks)}
	}
	return TaskLoad{Name: name, Tasks: n}, nil
}

const maxLoadTasks = 10_000_000

// A taskLoadSpec defines a named task workload.
type taskLoadSpec struct {
	name             string
	tasks, etcdTasks int // default sizes; etcdTasks is 0 if etcd needs no smaller one
	run              func(*taskLoadRun, context.Context) error

	handler     time.Duration    // how long each task runs
	retention   time.Duration    // 0 selects the scheduler's default
	eager       bool             // every process runs tasks from its start, so the pods can share a memory store
	sustained   bool             // runs for Workload.Window, and only on belfry
	raftClients bool             // the pods are not Raft members, which separates their memory from Raft's data
	stream      bool             // execution records go straight to disk, so they use none of the pod's memory
	redisOnly   bool             // the measures come from Redis's command statistics
	metered     bool             // measures the store's traffic, which needs proxies on Raft
	latency     tcpproxy.Latency // simulated network latency of the store
	groups      grouping
	dispatch    dispatchSpec // zero except in a dispatch workload
}

// belfryOnly reports whether the workload needs features that the other schedulers lack.
func (s *taskLoadSpec) belfryOnly() bool { return s.sustained || s.groups.count > 0 }

// runsOn reports whether a comparison runs the workload on the system.
func (s *taskLoadSpec) runsOn(e Entrant) bool {
	if e.Program != "" {
		return !s.belfryOnly()
	}
	if s.redisOnly {
		return isRedis(e.Address)
	}
	return !e.inProcess()
}

func taskLoads() []taskLoadSpec {
	return []taskLoadSpec{
		{name: mixedLoad, tasks: 25_000, run: (*taskLoadRun).mixed, eager: true},
		{name: "submit", tasks: 60_000, run: (*taskLoadRun).submitAndRun},
		{name: "drain", tasks: 200_000, run: (*taskLoadRun).drain},
		{name: "enqueue", tasks: 10_000, run: (*taskLoadRun).enqueue},
		{name: "batch", tasks: 200_000, etcdTasks: 60_000, run: (*taskLoadRun).batch},
		{name: "size", tasks: 100_000, run: (*taskLoadRun).size, raftClients: true},
		{name: "expiry", tasks: 600_000, etcdTasks: 120_000, run: (*taskLoadRun).expiry, retention: minRetention, sustained: true},
		{name: "overload", tasks: 1_000_000, etcdTasks: 100_000, run: (*taskLoadRun).overload, handler: 20 * time.Millisecond, sustained: true, raftClients: true, stream: true},
		waitSpec("wait-small", 16, 2, time.Second),
		waitSpec("wait-usual", 8, 10, 500*time.Millisecond),
		busySpec("busy-plain", 25_000, grouping{}),
		busySpec("busy-tenants", 25_000, grouping{name: "tenant", count: 200, limit: 5}),
		busySpec("busy-limit", 25_000, grouping{name: "api", count: 1, limit: 30}),
		busySpec("busy-ordered", 6000, grouping{name: "hooks", count: 10, limit: 1, ordered: true}),
		groupReadsSpec(),
		networkSpec(),
		costSpec(4),
		costSpec(40),
		costSpec(120),
	}
}

func taskLoadNamed(name string) (taskLoadSpec, error) {
	all := taskLoads()
	var names []string
	for _, spec := range all {
		names = append(names, spec.name)
	}
	if i := slices.Index(names, name); i >= 0 {
		return all[i], nil
	}
	return taskLoadSpec{}, &core.FieldError{Field: "task-workloads", Problem: fmt.Sprintf("%q is not a task workload", name), Remedy: "use one of " + strings.Join(names, ", ")}
}

// taskLoad returns the definition of w's task workload.
func (w *Workload) taskLoad() taskLoadSpec {
	spec, _ := taskLoadNamed(cmp.Or(w.TaskLoad, mixedLoad)) // Validate reports an unknown name
	return spec
}

// taskLoadLimit returns the time after which a named task workload fails. It allows for three
// phases that all reach their timeout, so it ends only a run whose processes have stopped responding.
func (w *Workload) taskLoadLimit() time.Duration {
	return 3*w.TaskTimeout + w.Warmup + w.taskLoad().retention + w.Window + time.Minute
}
