// Package web provides an HTTP handler for monitoring and managing a belfry cluster. It serves a
// JSON API, a dashboard, health checks and Prometheus metrics.
//
//	mux.Handle("/belfry/", http.StripPrefix("/belfry", web.Handler(scheduler, &web.Options{Token: token})))
//
// The handler works with any [core.Scheduler], including a client that never runs jobs, because all
// schedulers read the same store. The dashboard uses only relative URLs, so the handler can be
// mounted under any prefix.
//
// # Authentication
//
// By default, the API and the metrics accept only the named tokens of [core.Scheduler.CreateToken].
// Admit other clients in one of these ways:
//
//   - Set [Options.Token] or [Options.ReadToken].
//   - Put your own authentication in front of the handler, and identify users with
//     [Options.Identity] or [Options.User].
//   - Exempt some requests from authentication with [Options.Trust].
//
// # Load on the store
//
// Cluster-wide responses are built from one shared snapshot of all jobs. The snapshot is read on
// demand, about once a second at most, and reading takes at most about a tenth of the time. The
// handler does no work while there are no requests.
package web
