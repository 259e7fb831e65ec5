package web

import (
	"context"
	"net/http"
	"time"

	"github.com/belfry-io/belfry/core/admin"
)

// During an outage, a scrape with a named token waits for the token check, for the cluster-wide
// gauges, and for one second in clusterwatch.Responds. The sum is well below Prometheus's default
// timeout of ten seconds.
const (
	tokenCheckTimeout   = 2 * time.Second
	outageScrapeTimeout = 3 * time.Second
)

// identifyScraper is like identify, but for /metrics, which must be able to report that the store
// is down. If the store cannot confirm a named token in time, the token's last verification applies.
func (a *api) identifyScraper(r *http.Request) (user, error) {
	offline := admin.LastVerified{Client: a.s}
	switch u, err := a.identifyWith(offline, r); {
	case err != nil:
		return a.identify(r)
	case !u.revocable: // the credentials do not depend on the store
		return u, nil
	}

	type result struct {
		user user
		err  error
	}
	// The check outlives the request, so that the pod learns of a revocation even from a slow store.
	checked := make(chan result, 1)
	detached := r.Clone(context.WithoutCancel(r.Context()))
	go func() {
		u, err := a.identify(detached)
		checked <- result{u, err}
	}()
	select {
	case got := <-checked:
		if got.err == nil || matchesNoToken(got.err) {
			return got.user, got.err
		}
	case <-time.After(tokenCheckTimeout):
	}

	u, err := a.identifyWith(offline, r) // the token may have expired or been revoked during the wait
	u.unconfirmed = true
	return u, err
}
