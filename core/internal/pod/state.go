package pod

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/slots"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// A Pod claims and runs jobs. A single goroutine, the event loop, owns the jobs that
// the pod holds. Other goroutines call the store and run handlers, and they post their results to
// the loop's inbox. As a result, no lock is held during a call to the clock or the store.
type Pod struct {
	dependencies

	inbox   inbox
	shared  sharedState
	clients sharedOwners

	controlChanged chan struct{} // signals a change of the metadata record or the maintenance record

	session    ownSession // the session under which the pod claims triggers
	server     serverState
	fleet      fleetState // the pod's view of the other pods
	jobs       jobTable   // jobs that the pod holds
	plan       *plan.Plan
	runs       heldRuns // claimed runs
	slots      *slots.Table
	groups     groupRecords
	overrides  heldOverrides
	lanes      heldLanes
	admission  heldAdmission
	commits    commitState // batches in flight
	drainState drainDeadline
	self       selfReport

	env      step.Env      // the fields that are the same for every state transition
	lastWake clock.Reading // when the event loop last woke

	// These fields belong to the goroutine that starts and stops the pod.
	stopLoop       chan struct{}
	stopDispatcher chan struct{}
	readers        sync.WaitGroup
	sessionWG      sync.WaitGroup
	loops          sync.WaitGroup
	fatal          chan error
	cancelled      int // number of handlers cancelled at the drain timeout
}

// dependencies holds the configuration and dependencies of a pod.
type dependencies struct {
	opts       *Options
	store      storeio.Store
	clock      *clock.Clock
	handlers   map[string]Handler
	stripes    int
	allStripes []int           // must not be modified
	base       context.Context //nolint:containedctx // parent of the pod's background tasks; ends when the pod stops
	values     context.Context //nolint:containedctx // base without cancellation; parent of the handlers' contexts
	host       Host
	specs      *jobdef.Cache
	rollouts   sync.Map // ids of the jobs that watchRollouts polls
	deliveries *deliveryLocks
	client     *storeio.Client
	tasks      sync.WaitGroup // background store calls started by the event loop
}

// serverState describes the store server that the pod is connected to.
type serverState struct {
	name, epoch    string
	known          bool          // name and epoch are set; every change carries them, so none is sent earlier
	notedAt        time.Duration // monotonic time at which a response last confirmed the name
	noClaimsBefore clock.Micros  // claims are suspended until this time after a failover or adoption
	blocked        bool          // claims are stopped because the store was emptied or rolled back
	fullReportedAt time.Duration // monotonic time at which a full store was last reported
	overfull       bool          // the latest value of storetype.Applied.Overfull
}

// An ownSession is the session under which the pod claims triggers.
type ownSession struct {
	id     string                  // empty while the pod has no session
	claims uint64                  // number of claim ids issued in this session
	end    context.CancelCauseFunc // cancels the session's context; see sessionScope
}

// nextClaim returns a new claim id, which consists of the session id and a sequence number.
func (s *ownSession) nextClaim() string {
	s.claims++
	return s.id + "." + strconv.FormatUint(s.claims, 36)
}

// A fleetState is the event loop's view of the pods in the cluster.
type fleetState struct {
	sessions *fleet.SessionManager
	view     *fleet.View
	assigner assign.Assigner
	unserved map[string]clock.Micros // when each missing handler was last checked for reporting
}

// alive returns the liveness of a session, for use in state transitions.
func (f *fleetState) alive(session string) step.Liveness {
	return f.sessions.LivenessIn(f.view, session)
}

// reconnected reports whether the pod that has lost a session is alive under a newer one.
func (f *fleetState) reconnected(session string) bool {
	lostSession := func(peer *fleet.Peer) bool { return slices.Contains(peer.Status.Former, session) }
	return f.view != nil && slices.ContainsFunc(f.view.All, lostSession)
}

// A jobTable contains the jobs that the pod holds.
type jobTable struct {
	byKey       map[string]*heldJob
	refreshedAt time.Duration // see refreshOverdue
}

// heldRuns are the runs that the pod has claimed.
type heldRuns struct {
	byClaim    map[string]*heldRun
	adopted    adoptedRuns // every-pod runs that other pods assigned to this pod
	dispatcher *dispatcher
	busy       int // number of runs whose handlers have not returned
	workerless int // those of them that need no worker

	cancelled        []*heldRun // cancelled runs whose handlers have not returned
	cancelledChecked time.Duration
	stuck            atomic.Pointer[fleet.Stuck] // counts of cancelled; never nil

	byClass map[holdClass]int // divides up busy
	checked time.Duration     // when checkRuns last checked all runs
	poolProgress
	lastProgress time.Duration // monotonic time at which a worker last took a run or a slot was free
}

// needingWorkers returns the number of runs that have a worker or wait for one.
func (r *heldRuns) needingWorkers() int { return r.busy - r.workerless }

// holds reports whether this pod is still tracking the run with the given claim id.
func (r *heldRuns) holds(claim string) bool { return r.byClaim[step.OriginalClaimID(claim)] != nil }

// commitState tracks the pod's writes to the store.
type commitState struct {
	inFlight     int           // number of batches in flight
	opsInFlight  int           // number of their operations
	completed    completionLog // recently stored completions
	spareBatches []*batch      // free list of batches
	spareChanges []*change     // free list of changes
}

// recycle puts a batch's buffers on the free list. Every change in the batch must have a definite
// result, so that nothing still refers to the batch's operations.
func (c *commitState) recycle(b *batch) {
	if len(c.spareBatches) == maxBatches || cap(b.states) > plan.MaxBatch<<10 {
		return
	}
	clear(b.jobs)
	clear(b.ops)
	c.spareBatches = append(c.spareBatches, &batch{jobs: b.jobs[:0], ops: b.ops[:0], states: b.states[:0]})
}

// maxBatches is the size of the batch free list: one for each batch in flight, plus one for the
// batch being built.
const maxBatches = maxCommits + 1

// takeSpare takes a value from a free list, or allocates one if the list is empty.
func takeSpare[T any](kept *[]*T) *T {
	last := len(*kept) - 1
	if last < 0 {
		return new(T)
	}
	v := (*kept)[last]
	*kept = (*kept)[:last]
	return v
}

// adoptedRuns records the runs that other pods assigned to this pod and that it has already
// accepted. It maps the claim id to the monotonic time of acceptance. Without it, a stale read
// could start a finished run again.
type adoptedRuns map[string]time.Duration

const (
	adoptedRetention = 2 * time.Minute // much longer than a read can be stale
	maxAdopted       = 1000            // size at which expired entries are removed
)

func (a adoptedRuns) add(claim string, now time.Duration) {
	if len(a) >= maxAdopted {
		maps.DeleteFunc(a, func(_ string, since time.Duration) bool { return now-since > adoptedRetention })
	}
	a[claim] = now
}

// hold adds a job to the table.
func (t *jobTable) hold(job *heldJob) {
	job.entry.Job = job
	t.byKey[job.rec.Key] = job
}
