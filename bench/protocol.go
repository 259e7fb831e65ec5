package bench

import (
	"time"

	"github.com/belfry-io/belfry/core"
)

// A host is a child process that runs pods. It reads requests from standard input and writes
// responses to standard output, one JSON value per line. It exits when its input is closed, so it
// does not outlive the benchmark process.

// A request tells a host to perform one operation. Late and Missing are arguments; exactly one of
// the other fields is set.
type request struct {
	Start   *startRequest `json:"start,omitempty"`
	Put     *span         `json:"put,omitempty"`     // store jobs that fire within this span
	Measure *span         `json:"measure,omitempty"` // measure during this span, given in the host's clock
	Late    *int          `json:"late,omitempty"`    // with Measure: abort after more than this many late starts
	Limit   *limitRequest `json:"limit,omitempty"`   // run the store-only benchmark
	Weigh   bool          `json:"weigh,omitempty"`   // release free memory and report the resident size
	Stop    bool          `json:"stop,omitempty"`    // drain the pods and write their execution records
	Count   bool          `json:"count,omitempty"`   // report the outcome totals of all jobs
	Missing fireTimes     `json:"missing,omitempty"` // with Count: the triggers to classify

	Submit     *taskPhase `json:"submit,omitempty"`     // submit one-off tasks from the host's first pod
	CallTimes  bool       `json:"call_times,omitempty"` // report the duration of each call in the timed phases
	Executions bool       `json:"executions,omitempty"` // report the number of executions and lost sessions so far
	Begin      bool       `json:"begin,omitempty"`      // let the pods of a named task workload run tasks; sent at most once
	Heap       bool       `json:"heap,omitempty"`       // report the size of the live heap
	CPU        bool       `json:"cpu,omitempty"`        // report the CPU time of the process
}

// startRequest is the first request to a host. The address is sent here rather than in an argument
// or environment variable because it may contain a password.
type startRequest struct {
	Address  string        `json:"address"`
	Run      string        `json:"run"`
	Workload Workload      `json:"workload"`
	Pods     []int         `json:"pods"`             // numbers of the pods that this host runs
	Peer     string        `json:"peer,omitempty"`   // name of the scheduler; empty for belfry
	Begin    time.Time     `json:"begin,omitzero"`   // earliest fire time for a peer's jobs
	Bare     bool          `json:"bare,omitempty"`   // open the store but run no pods
	Web      bool          `json:"web,omitempty"`    // the first pod serves the dashboard
	Stream   bool          `json:"stream,omitempty"` // write each execution to disk immediately, because the process may be killed
	Dir      string        `json:"dir"`              // directory for execution records
	Wait     time.Duration `json:"wait"`             // timeout for opening the store
	Life     time.Duration `json:"life"`             // time limit after which the host exits
}

// A response is a host's reply to a request. If Error is set, the other fields are empty.
type response struct {
	Ready   *readyResponse  `json:"ready,omitempty"`
	Took    float64         `json:"took,omitempty"` // seconds spent storing the jobs
	CPU     float64         `json:"cpu,omitempty"`  // CPU seconds of the process so far
	Measure *usage          `json:"measure,omitempty"`
	Limit   *limitResponse  `json:"limit,omitempty"`
	Weight  int64           `json:"weight,omitempty"` // resident memory or live heap in bytes
	Stopped *stopResponse   `json:"stopped,omitempty"`
	Counts  *core.Counts    `json:"counts,omitempty"`
	Causes  *MissingByCause `json:"causes,omitempty"`
	Error   string          `json:"error,omitempty"`

	Submitted    span `json:"submitted,omitzero"` // period in which the tasks were submitted
	Accepted     int  `json:"accepted,omitempty"` // tasks that the host has stored so far
	Executions   int  `json:"executions,omitempty"`
	LostSessions int  `json:"lost_sessions,omitempty"`

	CallTimes []time.Duration `json:"call_times,omitempty"`
}

// readyResponse reports that the pods are running.
type readyResponse struct {
	Sessions []string `json:"sessions"`           // in the order of startRequest.Pods
	GOGC     uint64   `json:"gogc"`               // percent
	Web      string   `json:"web,omitempty"`      // the dashboard's sign-in link
	Tasks    bool     `json:"tasks,omitempty"`    // the pods can submit one-off tasks
	Deferred bool     `json:"deferred,omitempty"` // the pods wait for a Begin request
	Dispatch bool     `json:"dispatch,omitempty"` // the host supports the dispatch workloads
	CPU      bool     `json:"cpu,omitempty"`      // the host can report its CPU time
}

// stopResponse reports that the pods have stopped and their records are on disk.
type stopResponse struct {
	Trouble []string `json:"trouble,omitempty"` // errors with which pods stopped
}

// usage is a host's activity and resource use during a window.
type usage struct {
	CPU   float64 `json:"cpu"` // seconds
	Known bool    `json:"known"`
	Lost  bool    `json:"lost,omitempty"`  // aborted after too many late starts; the other fields are unset
	Timed int     `json:"timed,omitempty"` // number of on-time starts; counted only if request.Late is set
	Lag   float64 `json:"lag"`             // seconds by which the measurement itself was delayed
	Store calls   `json:"store"`
}
