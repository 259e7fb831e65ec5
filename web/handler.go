package web

import (
	"context"
	"embed"
	"io/fs"
	"log/slog"
	"net/http"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/clusterwatch"
	"github.com/belfry-io/belfry/metrics"
)

// Options configures a [Handler]. A field with its zero value uses the default.
type Options struct {
	Token     string   // bearer token for read-write access; default none
	ReadToken string   // bearer token for read-only access; default none
	ReadOnly  bool     // reject all changes
	Hosts     []string // allowed Host names besides localhost; by default any name, except on a loopback listener without User

	// Trust is an optional function that reports whether a request has read-write access without a
	// token. Other requests need a token. Trust is ignored if Identity or User is set.
	Trust func(*http.Request) bool

	// Identity is an optional function that returns the authenticated user of a request and the user's
	// groups. The user gets the access of the tokens that name the user or a group (see [admintype.Token]).
	// A request without a user is rejected. Identity replaces User and the shared tokens.
	Identity func(*http.Request) (name string, groups []string)

	// User is an optional function that replaces token authentication. It returns the name of the
	// user who sent the request, and reports whether that user may change jobs.
	//
	// When a user changes a job or a run, belfry logs the user's name. If the change has a "reason"
	// field, as a pause does, belfry adds the name to that field.
	//
	// The function cannot deny read access. To reject unauthenticated requests, use your own
	// middleware.
	//
	// Every user who may write has the admin role. Use Identity for roles and scopes.
	User func(*http.Request) (name string, write bool)

	// Check is an optional function that reports problems with the store's settings. If the store
	// implements [core.Checker], you can use the store's Check method. If the function is nil, the
	// settings are not checked, but the store's space and members are.
	Check func(context.Context) ([]core.Finding, error)

	// CheckJob is an optional function that validates jobs submitted through the API. Use it to
	// reject an invalid payload before the job runs. It is called when a request does any of these:
	//
	//   - submits a complete job definition
	//   - changes a job's handler or payload
	//   - starts a run with a custom payload
	//   - enqueues a task, which CheckJob sees with its defaults (see [core.Task.Job])
	//
	// To validate payloads for the built-in "exec", "http" and "log" handlers, set CheckJob to
	// handlers.Check.
	CheckJob func(*core.Job) error

	// TrustCLI exempts requests of the belfry command from CheckJob. The command runs handlers.Check
	// itself.
	TrustCLI bool

	// Archive is an optional source of whole logs and old outcomes. Use [archive.NewFinder] to read
	// the archives of all pods.
	Archive archive.Reader

	// Pod declares that the scheduler will run jobs, so that /readyz requires a session from the
	// beginning. By default, it requires one only after [core.Scheduler.Run] has been called.
	Pod bool

	Metrics *metrics.Collector // served at /metrics; by default only the cluster-wide gauges have values
	Logger  *slog.Logger       // logs each change and the user who made it; default slog.Default()
}

//go:embed dashboard
var dashboard embed.FS

// An api serves the HTTP API for one scheduler's cluster.
type api struct {
	s         *admin.Client
	opts      Options
	snapshots *scopedSnapshots
	streams   chan struct{} // semaphore that limits the open streams
	charts    chan struct{} // semaphore that limits the duration charts that are reading the archive
	shutdown  shutdownSignals
}

// maxStreams is the maximum number of open streams. Each stream rereads its resource once a second.
const maxStreams = 256

// Handler returns an HTTP handler that serves these paths:
//
//   - the dashboard at /
//   - the API under /api/v1
//   - the health checks at /healthz and /readyz
//   - the Prometheus metrics at /metrics
//
// The API and the metrics refuse every client that opts does not admit, unless the client has a
// named token (see [admin.Client.CreateToken]). The opts argument may be nil.
func Handler(s *core.Scheduler, opts *Options) http.Handler {
	a := &api{s: admin.New(s), streams: make(chan struct{}, maxStreams), charts: make(chan struct{}, maxChartReaders)}
	if opts != nil {
		a.opts = *opts
	}
	if a.opts.Logger == nil {
		a.opts.Logger = slog.Default()
	}
	a.snapshots = &scopedSnapshots{all: newSnapshotCache(clusterwatch.NewReader(a.s, a.opts.Check))}
	if a.opts.Metrics == nil {
		a.opts.Metrics = metrics.New()
	}
	a.connectMetrics()
	files, err := fs.Sub(dashboard, "dashboard")
	if err != nil {
		panic(err) // unreachable: the directory name is a constant
	}
	mux := http.NewServeMux()
	a.routes(mux)
	mux.HandleFunc("GET /healthz", healthy)
	mux.HandleFunc("GET /readyz", a.ready)
	mux.Handle("GET "+pathMetrics, a.serveMetrics())
	mux.Handle("/", static(files))
	return a.authenticate(withTraceContext(mux))
}

// routes registers the API. An unsupported method gets status 405 and an unknown path gets 404,
// both with an RFC 9457 problem body.
func (a *api) routes(mux *http.ServeMux) {
	allowed := map[string]string{}
	for _, r := range routeTable() {
		mux.HandleFunc(r.method+" /api/v1"+r.path, func(w http.ResponseWriter, q *http.Request) { a.serve(w, q, &r) })
		if allowed[r.path] != "" {
			allowed[r.path] += ", "
		}
		allowed[r.path] += r.method
	}
	for path, methods := range allowed {
		mux.HandleFunc("/api/v1"+path, func(w http.ResponseWriter, q *http.Request) {
			w.Header().Set("Allow", methods)
			writeError(w, &methodError{q.Method, methods})
		})
	}
	mux.HandleFunc("POST /api/v1/rpc/{method}", a.call)
	mux.HandleFunc("/api/", func(w http.ResponseWriter, q *http.Request) { writeError(w, &pathError{q.URL.Path}) })
}
