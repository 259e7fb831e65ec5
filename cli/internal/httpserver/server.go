package httpserver

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/metrics"
	"github.com/belfry-io/belfry/web"
)

// A Server serves the dashboard, the API and metrics. A nil *Server means that HTTP is disabled.
type Server struct {
	host     string // as given in --http
	listener net.Listener
	cert     *certificate // nil without HTTPS
	options  web.Options
	cancel   context.CancelFunc // closes the event streams; nil before Start
	server   *http.Server
	ended    chan error
	serveErr error // result of http.Server.Serve, set by Close

	needsToken     bool   // the flags or the environment require a token from every client
	generatedToken string // see admitOwner

	streams       atomic.Int32 // number of open event streams, one per dashboard page
	lastStreamEnd atomic.Int64 // Unix time at which a stream last closed; 0 if none has
}

// A FileError is an error of [Listen] that concerns a token or certificate file rather than the flags.
type FileError struct{ error }

// Unwrap returns the cause.
func (e *FileError) Unwrap() error { return e.error }

// Listen validates the --http flags and opens the listener, so that errors are reported before the
// command starts any work. It returns nil if --http is empty.
func Listen(env *cmdutil.Env, c *cli.Context) (*Server, error) {
	address := c.String(FlagHTTP)
	if address == "" {
		for _, f := range []string{flagToken, flagReadToken, "http-read-only", flagGuarded, flagHosts, flagJobMetrics, flagRequireToken, flagUserHeader, flagGroupsHeader, flagGroupsSeparator, flagCert, flagKey} {
			if c.IsSet(f) {
				return nil, cmdutil.Usagef("--%s requires --http; add --http :8080", f)
			}
		}
		return nil, nil //nolint:nilnil // a nil Server means that HTTP is disabled
	}
	w := &Server{options: web.Options{ReadOnly: c.Bool("http-read-only"), Hosts: cmdutil.ParseList(c.String(flagHosts)), Metrics: metrics.New(), CheckJob: handlers.Check}}
	w.options.TrustCLI = true
	w.options.Metrics.JobLabel = c.Bool(flagJobMetrics)
	var err error
	if w.options.Token, err = readToken(env, c, flagToken, envToken); err != nil {
		return nil, err
	}
	if w.options.ReadToken, err = readToken(env, c, flagReadToken, envReadToken); err != nil {
		return nil, err
	}
	host, port, err := SplitListen(address)
	if err != nil {
		return nil, err
	}
	w.host = host
	if err := w.checkAuth(c, host); err != nil {
		return nil, err
	}
	if w.cert, err = loadCertificate(c.String(flagCert), c.String(flagKey)); err != nil {
		return nil, err
	}
	if w.listener, err = new(net.ListenConfig).Listen(c.Context, "tcp", net.JoinHostPort(host, port)); err != nil {
		return nil, cmdutil.Usagef("--http: %w; use another address", err)
	}
	return w, nil
}

// WithMetrics wraps a pod's event listener so that it also updates the metrics.
func (w *Server) WithMetrics(listener func(core.Event), log *slog.Logger) func(core.Event) {
	if w == nil {
		return listener
	}
	if listener == nil {
		listener = func(ev core.Event) { ev.Log(log) }
	}
	return func(ev core.Event) {
		w.options.Metrics.Observe(ev)
		listener(ev)
	}
}

// SetArchive sets the source of whole logs and old outcomes. It must be called before Start.
func (w *Server) SetArchive(r archive.Reader) {
	if w != nil {
		w.options.Archive = r
	}
}

// StartForPod is like [Server.Start], but the server is ready only while s has a session.
func (w *Server) StartForPod(s *core.Scheduler, store core.Store, log *slog.Logger) {
	if w != nil {
		w.options.Pod = true
	}
	w.Start(s, store, log)
}

// Start serves requests in the background until [Server.Close] is called.
func (w *Server) Start(s *core.Scheduler, store core.Store, log *slog.Logger) {
	if w == nil {
		return
	}
	if c, ok := core.As[core.Checker](store); ok {
		w.options.Check = c.Check
	}
	w.options.Logger = log
	var ctx context.Context
	ctx, w.cancel = context.WithCancel(context.Background()) // not the command's context, so that the dashboard stays up while a pod drains
	server := &http.Server{
		Handler: w.countStreams(web.Handler(s, &w.options)), BaseContext: func(net.Listener) context.Context { return ctx },
		ReadHeaderTimeout: 10 * time.Second, ReadTimeout: time.Minute, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 64 << 10,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	if w.options.Trust != nil {
		server.ConnContext = markOwner
	}
	w.server, w.ended = server, make(chan error, 1)
	go func() {
		if w.cert == nil {
			w.ended <- server.Serve(w.listener)
			return
		}
		server.TLSConfig = w.cert.config(log)
		w.ended <- server.ServeTLS(w.listener, "", "")
	}()
	log.Info("serving the dashboard", slog.String("url", w.SignInURL()), slog.Bool("token", w.needsToken))
}

// countStreams wraps next to count the open event streams.
func (w *Server) countStreams(next http.Handler) http.Handler {
	return http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.Header.Get("Accept"), "text/event-stream") {
			w.streams.Add(1)
			defer func() { w.lastStreamEnd.Store(time.Now().Unix()); w.streams.Add(-1) }()
		}
		next.ServeHTTP(out, r)
	})
}

// HasViewers reports whether a dashboard page is open, or was open within the given duration.
func (w *Server) HasViewers(within time.Duration) bool {
	return w != nil && (w.streams.Load() > 0 || time.Since(time.Unix(w.lastStreamEnd.Load(), 0)) < within)
}

// TitleSuffix returns ", " followed by the server's URL, or "" if w is nil.
func (w *Server) TitleSuffix() string {
	if w == nil {
		return ""
	}
	return ", " + w.SignInURL()
}

// URL returns the base URL of the server.
func (w *Server) URL() string { return w.urlOf(w.listener.Addr().String()) }

func (w *Server) urlOf(address string) string {
	if w.cert != nil {
		return "https://" + address + "/"
	}
	return "http://" + address + "/"
}

// shutdownTimeout is how long Close waits for requests in progress.
const shutdownTimeout = 2 * time.Second

// Close closes the event streams, waits for other requests and stops the server. It is safe to call
// more than once.
func (w *Server) Close() {
	switch {
	case w == nil:
		return
	case w.cancel == nil:
		_ = w.listener.Close() // the server was never started
		return
	case w.server == nil:
		return
	}
	w.cancel()
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	if w.server.Shutdown(ctx) != nil {
		_ = w.server.Close() // abort the remaining requests
	}
	w.serveErr = <-w.ended
	w.server = nil
}

// ServeUntil blocks until ctx ends or the server fails, and then closes the server.
func (w *Server) ServeUntil(ctx context.Context) error {
	select {
	case <-ctx.Done():
	case err := <-w.ended:
		w.ended <- err // put it back for Close to receive
	}
	w.Close()
	if errors.Is(w.serveErr, http.ErrServerClosed) {
		return nil
	}
	return w.serveErr
}
