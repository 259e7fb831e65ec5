// Package admin has the operations for those who run a belfry cluster: surveys, maintenance, tokens and
// the audit log. The belfry command and package web are built on it, so only your own tools need it.
//
//	client := admin.New(s)
//	err := client.Hold(ctx, admintype.Hold{Queue: "mail", Reason: "provider outage"})
//
// These are the main methods of a [Client]:
//
//   - [Client.Survey] and [Client.Groups] describe the cluster.
//   - [Client.Hold] and [Client.Cordon] stop work.
//   - [Client.CreateToken] and [WithAccess] limit what a caller may do.
//   - [Client.Audit] lists the changes, and [Client.Rollback] undoes an edit.
//
// Package admintype declares the data that the engine shares with this package, and package transfer
// backs up and migrates stores.
package admin

import (
	"sync/atomic"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/audit"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/request"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// A Client manages a cluster. It also has all methods of its Scheduler.
type Client struct {
	*core.Scheduler

	store    core.Store
	clock    *clock.Clock
	client   *storeio.Client
	requests *request.Client
	audit    *audit.Log
	tokens   tokenCache
	fewJobs  atomic.Bool // the last survey could read all jobs
}

// New returns the Client of s, which need not be running. Every call for s returns the same Client.
func New(s *core.Scheduler) *Client {
	internals := s.Internals()
	requests := internals.Requests
	records := requests.Records()
	c := &Client{Scheduler: s, store: s.Store(), clock: records.Clock, client: records, requests: requests, audit: requests.Audit()}
	if !internals.Admin.CompareAndSwap(nil, c) {
		c, _ = internals.Admin.Load().(*Client)
	}
	return c
}
