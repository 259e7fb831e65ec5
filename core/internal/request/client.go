// Package request applies a client's operations to the records of jobs, and retries them until their
// results are definite.
package request

import (
	"context"
	"strings"
	"sync/atomic"

	"github.com/belfry-io/belfry/core/internal/audit"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/pod"
	"github.com/belfry-io/belfry/core/internal/report"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A Client sends the requests of one Scheduler.
type Client struct {
	Pod      atomic.Pointer[pod.Pod] // set while the Scheduler runs
	Enqueued enqueueClock

	// WillRun is true once the Scheduler has a handler. A pod that is going to be refused by
	// [Client.CheckPeers] must then change no job.
	WillRun atomic.Bool

	store        storeio.Store
	client       *storeio.Client
	clock        *clock.Clock
	audit        *audit.Log
	notifier     *report.Notifier
	podClocks    fleet.ClockPoller
	peersChecked atomic.Bool // CheckPeers has found no unsupported pod
}

// NewClient returns a Client that reports the events of its requests to notifier.
func NewClient(client *storeio.Client, notifier *report.Notifier) *Client {
	return &Client{store: client.Store, client: client, clock: client.Clock, audit: audit.NewLog(client), notifier: notifier}
}

// Records returns the client for records other than jobs.
func (c *Client) Records() *storeio.Client { return c.client }

// Audit returns the store's audit log.
func (c *Client) Audit() *audit.Log { return c.audit }

// Epoch returns the epoch that the pod is using, or "".
func (c *Client) Epoch() string {
	if pod := c.Pod.Load(); pod != nil {
		return pod.Status().Store.Epoch()
	}
	return ""
}

// Notify delivers an event, whether or not the pod is running.
func (c *Client) Notify(event jobtype.Event) {
	c.notifier.Emit(event)
	c.notifier.Flush()
}

// CheckPeers returns an [OlderPodsError] if a pod is running that this version cannot work with. A check
// that has passed is not repeated, because it can take seconds.
func (c *Client) CheckPeers(ctx context.Context, progressed func()) error {
	if c.peersChecked.Load() {
		return nil
	}
	pods, err := fleet.UnsupportedPods(ctx, c.store, c.clock, progressed)
	if err != nil {
		return err
	}
	if len(pods) > 0 {
		return OlderPodsError("cannot start while pods older than belfry 0.6.0 are running: " + strings.Join(pods, ", ") +
			"; upgrade them to 0.6.0 first, or stop them")
	}
	c.peersChecked.Store(true)
	return nil
}

// An OlderPodsError is a refusal that names the pods that are too old.
type OlderPodsError string

func (e OlderPodsError) Error() string { return string(e) }

func (OlderPodsError) Unwrap() error { return errs.ErrConflict }
