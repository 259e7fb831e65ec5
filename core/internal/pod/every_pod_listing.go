package pod

import (
	"sync"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/plan"
)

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
