package figure

// A Measure is the name of a measured quantity. The name includes the unit.
type Measure string

// Measures holds the values that a benchmark run measured. The map has no entry for a quantity that
// was not measured. In CPU percentages, 100 means one fully used core.
type Measures map[Measure]float64

// Execution counts for the triggers that were due in the window.
const (
	Expected   Measure = "expected"              // triggers scheduled in the window
	Executions Measure = "executions"            // executions of those triggers, including duplicates
	Duplicates Measure = "duplicates"            // executions of a trigger beyond the first
	Missing    Measure = "missing"               // triggers not started by the end of the window plus the handler time and about a second
	Unexpected Measure = "unexpected"            // executions for a time that is not in the job's schedule
	Disorder   Measure = "disorder"              // triggers whose fencing token is not greater than that of the job's previous trigger
	Early      Measure = "early"                 // executions that began before their fire time
	PerSecond  Measure = "executions_per_second" // executions divided by the length of the window
)

// The causes of missing triggers. They add up to [Missing]. Other schedulers do not report them.
const (
	MissingOverlap     Measure = "missing_skipped_overlap" // recorded as skipped-overlap
	MissingMisfire     Measure = "missing_skipped_misfire" // recorded as skipped-misfire
	MissingLost        Measure = "missing_lost"            // recorded as lost
	MissingPending     Measure = "missing_pending"         // still claimed, queued or due at the end
	MissingUnexplained Measure = "missing_unexplained"     // not accounted for: real losses
)

// Lateness is the time from a trigger's fire time to the start of its handler.
const (
	LateP50 Measure = "lateness_p50_ms" // median
	LateP90 Measure = "lateness_p90_ms" // 90th percentile
	LateP99 Measure = "lateness_p99_ms" // 99th percentile
	LateMax Measure = "lateness_max_ms" // maximum
)

// Resource use during the window.
const (
	PodsCPU      Measure = "pods_cpu_s_per_1000"         // CPU seconds of all pods per 1,000 executions
	StoreCPU     Measure = "store_cpu_s_per_1000"        // CPU seconds of the server per 1,000 executions; an embedded store counts in PodsCPU
	PodMemory    Measure = "pod_memory_bytes"            // private memory of the largest pod at the end of the window
	StoreOps     Measure = "store_ops_per_trigger"       // operations counted by the server, per execution
	BytesIn      Measure = "store_bytes_in_per_trigger"  // bytes received by the server, per execution
	BytesOut     Measure = "store_bytes_out_per_trigger" // bytes sent by the server, per execution
	Changes      Measure = "changes_per_trigger"         // compare-and-set operations sent by the pods, per execution
	Conflicts    Measure = "conflicts_percent"           // percentage of compare-and-set operations rejected by a conflict
	LeastShare   Measure = "share_least_percent"         // executions on the least busy pod; 100 is an equal share
	MostShare    Measure = "share_most_percent"          // executions on the busiest pod; 100 is an equal share
	OthersCPU    Measure = "others_cpu_percent"          // CPU used by other programs on the machine; a high value makes the run unreliable
	PutPerSecond Measure = "jobs_stored_per_second"      // rate at which the jobs were stored
)

// The cost of jobs that are stored but not due.
const (
	PodsMemory    Measure = "pods_memory_bytes_per_job"   // total memory growth of all pods, per stored job
	StoreMemory   Measure = "store_memory_bytes_per_job"  // memory growth of the store, per stored job
	IdlePodsCPU   Measure = "idle_pods_cpu_percent"       // CPU of all pods while idle
	IdleStoreCPU  Measure = "idle_store_cpu_percent"      // CPU of the store while idle
	IdleStoreOps  Measure = "idle_store_ops_per_second"   // operations counted by the server while idle
	IdleCalls     Measure = "idle_calls_per_second"       // store calls by all pods while idle
	IdleReads     Measure = "idle_index_reads_per_second" // index reads counted by the server while idle
	IdleBytes     Measure = "idle_store_bytes_per_second" // bytes sent and received by the server while idle
	PodsMemoryAll Measure = "pods_memory_bytes"           // total memory of all pods with the jobs stored
)

// Maximum throughput, recovery from faults, and the performance of the store without a scheduler.
const (
	CeilingRate Measure = "ceiling_per_second"       // highest trigger rate with no missing or duplicate executions and p99 lateness under 50 ms
	LimitShare  Measure = "share_of_limit_percent"   // store changes per second at maximum throughput, as a percentage of LimitRate
	TakeOverMS  Measure = "takeover_ms"              // time from SIGKILL to the last start that was over 250 ms late; a missing trigger counts at its fire time
	RecoveryMS  Measure = "recovery_ms"              // like TakeOverMS, but measured from SIGCONT
	GapMS       Measure = "gap_ms"                   // longest period without a handler start after the fault
	LimitRate   Measure = "limit_changes_per_second" // compare-and-set operations per second in concurrent batches, without a scheduler
	LimitCPU    Measure = "limit_cpu_s_per_2000"     // CPU seconds of clients and store per 2,000 operations, the minimum for 1,000 triggers
	CommitP50   Measure = "commit_p50_ms"            // median latency of sequential single-operation commits
	CommitP99   Measure = "commit_p99_ms"            // 99th percentile of that latency
)

// Throughput and latency of one-off tasks. The [Tasks] part also uses [Expected], [Executions],
// [Missing] and [Duplicates] for the tasks that were due. [Unexpected] counts executions of tasks
// that were not due.
const (
	TasksLater   Measure = "tasks_later_per_second" // tasks scheduled for a later time
	TasksNow     Measure = "tasks_now_per_second"   // tasks submitted and run, from the first submit to the last start
	TaskDelayP50 Measure = "task_delay_p50_ms"      // median time from submit to the start of the handler, at a steady rate
	TaskDelayP99 Measure = "task_delay_p99_ms"      // 99th percentile of that time
)

// Results of the named task workloads (see [Workload.TaskLoad]).
const (
	TasksDrained       Measure = "tasks_drained_per_second"    // waiting tasks run, from the first start to the last
	TasksEnqueued      Measure = "tasks_enqueued_per_second"   // tasks stored by a single producer
	TasksBatched       Measure = "tasks_batched_per_second"    // tasks stored in batches, or by 64 producers without a batch call
	WaitingBytes       Measure = "waiting_task_bytes"          // growth of the store per task that is due, including its payload
	FinishedBytes      Measure = "finished_task_bytes"         // growth of the store per task that succeeded
	TasksRun           Measure = "tasks_run_per_second"        // tasks started under overload, in a cost workload, or before expiry begins
	ExpiryRun          Measure = "expiry_tasks_run_per_second" // tasks started while finished tasks expire
	ExpiryDelayP99     Measure = "expiry_task_delay_p99_ms"    // TaskDelayP99 while finished tasks expire
	TasksPastRetention Measure = "tasks_past_retention"        // tasks whose retention had passed at the end
	TasksExpired       Measure = "tasks_expired"               // tasks that were no longer stored at the end
	FireTimes          Measure = "fire_times"                  // fire times of the recurring job in the window
	FireTimesSkipped   Measure = "fire_times_skipped"          // fire times for which no handler started
	UrgentTasks        Measure = "urgent_tasks"                // tasks with the highest priority that were planned in the window
	UrgentLeft         Measure = "urgent_tasks_not_started"    // urgent tasks for which no handler started
	UrgentWaitP99      Measure = "urgent_wait_p99_ms"          // time from submit to start; a lower bound if UrgentLeft is not 0
	PodPeakMemory      Measure = "pod_peak_memory_bytes"       // highest resident set size of any pod's process
	LostSessions       Measure = "sessions_lost"               // sessions that ended while their pods were running
	TasksLeft          Measure = "tasks_left"                  // tasks that had not started at the time limit
	TaskDelayP90       Measure = "task_delay_p90_ms"           // 90th percentile of the time from submit to start
	WorkerUtilization  Measure = "worker_utilization_percent"  // share of the usable workers' time that was spent in handlers
	RangeReads         Measure = "task_range_reads"            // range reads in Redis per task without a group
	GroupedRangeReads  Measure = "grouped_task_range_reads"    // range reads in Redis per task that has its own group
)

// The load that a fleet puts on its store. The cost workloads also report [IdleStoreCPU].
const (
	TaskStoreCPU Measure = "store_cpu_ms_per_task"           // CPU time of all servers or Raft members, per task
	TaskBytesOut Measure = "store_bytes_out_per_task"        // bytes sent by the store, per task
	IdleBytesOut Measure = "idle_store_bytes_out_per_second" // bytes sent by the store while the pods are idle
)

// NetworkLoad is the [Workload.TaskLoad] that has a network delay between all processes.
const NetworkLoad = "network"

// Results of [NetworkLoad], which also reports [TaskDelayP50] and [TaskDelayP99].
const (
	RoundTrip   Measure = "round_trip_ms"            // median round-trip time of the simulated network, as measured
	EnqueueP50  Measure = "enqueue_p50_ms"           // median duration of a call that enqueues one task
	EnqueueP99  Measure = "enqueue_p99_ms"           // 99th percentile of that duration
	OrderedRate Measure = "ordered_tasks_per_second" // tasks of one ordered group, from the first start to the last
)

// MuchOfCore is the percentage of the machine's CPU that other programs may use before a report
// marks a run as unreliable.
const MuchOfCore = 20

// An Info describes how to display a measure.
type Info struct {
	Measure Measure
	Title   string // title of a table row
	Unit    string // empty for a plain count
}

// Infos returns descriptions of all measures, in the order in which reports show them.
func Infos() []Info { return append(taskInfos(), jobInfos()...) }

func jobInfos() []Info {
	return []Info{
		{CeilingRate, "maximum throughput", "1/s"},
		{LimitShare, "share of what the store can do", "%"},
		{TakeOverMS, "take-over", "ms"},
		{RecoveryMS, "recovery", "ms"},
		{GapMS, "longest gap", "ms"},
		{LateP50, "lateness p50", "ms"},
		{LateP90, "lateness p90", "ms"},
		{LateP99, "lateness p99", "ms"},
		{LateMax, "lateness max", "ms"},
		{Expected, "expected", ""},
		{Executions, "executed", ""},
		{Duplicates, "twice", ""},
		{Missing, "missing", ""},
		{MissingOverlap, "skipped as overlap", ""},
		{MissingMisfire, "skipped as misfire", ""},
		{MissingLost, "recorded as lost", ""},
		{MissingPending, "pending", ""},
		{MissingUnexplained, "unexplained", ""},
		{Unexpected, "unexpected", ""},
		{Disorder, "fencing tokens out of order", ""},
		{Early, "started early", ""},
		{PerSecond, "executions", "1/s"},
		{PodsCPU, "CPU of pods per 1,000 triggers", "s"},
		{StoreCPU, "CPU of the store per 1,000 triggers", "s"},
		{PodMemory, "most memory of a pod", "B"},
		{StoreOps, "store operations per trigger", ""},
		{BytesIn, "bytes to the store per trigger", "B"},
		{BytesOut, "bytes from the store per trigger", "B"},
		{Changes, "changes per trigger", ""},
		{Conflicts, "conflicts", "%"},
		{LeastShare, "least share of a pod", "%"},
		{MostShare, "greatest share of a pod", "%"},
		{OthersCPU, "CPU of other programs", "%"},
		{PutPerSecond, "jobs stored", "1/s"},
		{PodsMemory, "memory of pods per job", "B"},
		{StoreMemory, "memory of the store per job", "B"},
		{PodsMemoryAll, "memory of pods", "B"},
		{IdlePodsCPU, "CPU of pods, idle", "%"},
		{IdleStoreCPU, "CPU of the store, idle", "%"},
		{IdleStoreOps, "store operations, idle", "1/s"},
		{IdleCalls, "calls of the store, idle", "1/s"},
		{IdleReads, "index reads, idle", "1/s"},
		{IdleBytes, "bytes to and from the store, idle", "B/s"},
		{LimitRate, "changes of the store alone", "1/s"},
		{LimitCPU, "CPU of 2,000 such changes", "s"},
		{CommitP50, "commit p50", "ms"},
		{CommitP99, "commit p99", "ms"},
	}
}

func taskInfos() []Info {
	return []Info{
		{TasksLater, "scheduled for later", "1/s"},
		{TasksNow, "submitted and run", "1/s"},
		{TaskDelayP50, "submit to start p50", "ms"},
		{TaskDelayP90, "submit to start p90", "ms"},
		{TaskDelayP99, "submit to start p99", "ms"},
		{TasksDrained, "drained", "1/s"},
		{TasksEnqueued, "enqueued by one goroutine", "1/s"},
		{TasksBatched, "enqueued in batches", "1/s"},
		{WaitingBytes, "size of a waiting task", "B"},
		{FinishedBytes, "size of a finished task", "B"},
		{TasksRun, "tasks run", "1/s"},
		{ExpiryRun, "tasks run during expiry", "1/s"},
		{ExpiryDelayP99, "submit to start p99 during expiry", "ms"},
		{TasksPastRetention, "past their retention", ""},
		{TasksExpired, "removed from the store", ""},
		{FireTimes, "fire times", ""},
		{FireTimesSkipped, "fire times skipped", ""},
		{UrgentTasks, "urgent tasks", ""},
		{UrgentLeft, "urgent tasks not started", ""},
		{UrgentWaitP99, "urgent wait p99", "ms"},
		{PodPeakMemory, "peak memory of a pod", "B"},
		{LostSessions, "sessions lost", ""},
		{WorkerUtilization, "worker utilization", "%"},
		{RangeReads, "range reads per task", ""},
		{GroupedRangeReads, "range reads per grouped task", ""},
		{TaskStoreCPU, "CPU of the store per task", "ms"},
		{TaskBytesOut, "bytes from the store per task", "B"},
		{IdleBytesOut, "bytes from the store, idle", "B/s"},
		{RoundTrip, "measured round trip", "ms"},
		{EnqueueP50, "enqueue p50", "ms"},
		{EnqueueP99, "enqueue p99", "ms"},
		{OrderedRate, "one ordered group", "1/s"},
		{TasksLeft, "still waiting", ""},
	}
}

// Describe returns the description of a measure.
func Describe(m Measure) (Info, bool) {
	for _, i := range Infos() {
		if i.Measure == m {
			return i, true
		}
	}
	return Info{}, false
}
