package pod

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/finder"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/step"
)

// everyPod tracks the runs of every-pod jobs that other pods assign to this one (R26).
type everyPod struct {
	session *ownSession

	// accepted holds when the pod has accepted each claim. Without it, a stale read could start a finished run again.
	accepted map[string]time.Duration
}

const (
	acceptedRetention = 2 * time.Minute // much longer than a read can be stale
	maxAccepted       = 1000            // size at which expired entries are removed
)

func (e *everyPod) accept(claim string, now time.Duration) {
	if len(e.accepted) >= maxAccepted {
		maps.DeleteFunc(e.accepted, func(_ string, since time.Duration) bool { return now-since > acceptedRetention })
	}
	e.accepted[claim] = now
}

// isAssigned reports whether a run is assigned to this pod and not yet accepted.
func (e *everyPod) isAssigned(run *step.Run) bool {
	if !run.WaitsFor(e.session.id) {
		return false
	}
	_, known := e.accepted[run.Claim]
	return !known
}

func (e *everyPod) hasAssignedRun(job *finder.Job) bool {
	return slices.ContainsFunc(job.State.Runs, func(r step.Run) bool { return e.isAssigned(&r) })
}

// startAssignedRuns starts the runs that other pods assigned to this one.
func (pod *Pod) startAssignedRuns(job *heldJob, now clock.Reading) {
	if job.Spec.Rev != job.State.SpecRev { // the cached definition may hold an outdated payload
		if pod.everyPod.hasAssignedRun(job.Job) {
			pod.finder.Fetch([]string{job.Rec.Key}, nil)
		}
		return
	}
	for i := range job.State.Runs {
		switch run := &job.State.Runs[i]; {
		case !pod.everyPod.isAssigned(run): // not this pod's run, or already accepted
		case run.Retired != nil || run.Cancel != "":
			pod.everyPod.accept(run.Claim, now.Mono)
			job.events = append(job.events, returnedEvent(run.Claim))
		case pod.filter.HasHandler(job.Spec.HandlerName()):
			pod.everyPod.accept(run.Claim, now.Mono)
			pod.start(job, *run, pod.session.id, now)
		}
	}
}

const (
	// listingRecheck is how often a job that waits for a listing is stepped, which renews its claims.
	listingRecheck = 100 * clock.Millisecond

	// listingKeepsWorker is how long such a job keeps a free worker from the tasks (R39).
	listingKeepsWorker = clock.Second
)

// listingRequests holds an every-pod job's requests for a listing of the sessions.
type listingRequests struct {
	byFire map[clock.Micros]fleet.ListingRequest // for each waiting trigger
	latest clock.Micros                          // the time of the latest request
}

// podsStale implements step.Env.PodsStale (R26). The view is stale unless it has a listing that began
// after this pod read the trigger.
func (job *heldJob) podsStale(view *fleet.View, fire clock.Micros) bool {
	request, known := job.listings.byFire[fire]
	return !known || !view.ListedAfter(request)
}

// requestListing requests a listing for the job's waiting triggers. Each trigger keeps its first
// request, so that a stream of new triggers cannot starve it.
func (job *heldJob) requestListing(sessions *fleet.SessionManager, now clock.Reading) {
	next := sync.OnceValue(sessions.RequestListing)
	listings := map[clock.Micros]fleet.ListingRequest{}
	for i := range job.State.Runs {
		run := &job.State.Runs[i]
		if !run.Fresh() {
			continue
		}
		request, known := job.listings.byFire[run.Fire]
		if !known {
			request = next()
			job.listings.latest = now.Store
		}
		listings[run.Fire] = request
	}
	job.listings.byFire = listings
}

// awaitListing queues a job whose next claim lacks only a listing.
func (job *heldJob) awaitListing(p *plan.Plan, now clock.Reading) {
	p.SetTimer(&job.entry, now.Store+listingRecheck)
	p.Reserve(&job.entry, plan.Reservation{Reason: plan.ForListing, Until: job.listings.latest + listingKeepsWorker})
}
