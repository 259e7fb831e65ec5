package bench

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"text/tabwriter"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/web"
)

// MaxPages is the maximum number of dashboard pages that a run can open. It equals the HTTP
// server's limit on event streams.
const MaxPages = 256

// A PagesReport shows how the dashboard affects performance. It compares two runs of one workload.
// The first run has no dashboard clients. In the second run, clients keep dashboard pages open on
// one pod.
type PagesReport struct {
	Pages   int     `json:"pages"`
	Without *Report `json:"without"`
	With    *Report `json:"with"`
}

// RunPages runs the workload twice. The first run has no dashboard clients. During the second run,
// clients keep the given number of dashboard pages open.
func RunPages(ctx context.Context, c Config, w Workload, pages int) (*PagesReport, error) {
	if pages < 1 || pages > MaxPages {
		return nil, &core.FieldError{Field: "pages", Problem: fmt.Sprintf("%d is out of range", pages), Remedy: fmt.Sprintf("use a number from 1 to %d", MaxPages)}
	}
	without, err := Run(ctx, c, w)
	if err != nil {
		return nil, err
	}
	c.pages = pages
	with, err := Run(ctx, c, w)
	return &PagesReport{Pages: pages, Without: without, With: with}, err
}

// OK reports whether every trigger of both runs was executed exactly once.
func (r *PagesReport) OK() bool { return r.Without.OK() && r.With.OK() }

// WriteText writes the two runs side by side as a text table.
func (r *PagesReport) WriteText(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	line := func(name string, of func(*Report) string) {
		fmt.Fprintf(w, "%s\t%s\t%s\n", name, of(r.Without), of(r.With))
	}
	fmt.Fprintf(w, "%s\tno page\t%d open pages\n", r.With.Workload, r.Pages)
	line("triggers a second", func(r *Report) string { return fmt.Sprintf("%.1f", r.Triggers.PerSecond) })
	line("missing, twice", func(r *Report) string { return fmt.Sprintf("%d, %d", r.Triggers.Missing, r.Triggers.Duplicates) })
	line("lateness p50", func(r *Report) string { return ms(r.Lateness.P50) })
	line("lateness p99", func(r *Report) string { return ms(r.Lateness.P99) })
	line("CPU of the pod that serves", func(r *Report) string {
		busy := r.Cost.busy(r.Pods[0].CPUSeconds)
		return number(busy, "%.1f%% of a core")
	})
	for _, n := range append(r.Without.Notes, r.With.Notes...) {
		fmt.Fprintf(w, "note\t%s\n", n)
	}
	if err := w.Flush(); err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	return nil
}

// serveWeb serves the dashboard on a loopback port until ctx is cancelled. It returns the
// dashboard's sign-in link, which holds a read-only token.
func (h *host) serveWeb(ctx context.Context, s *core.Scheduler) (string, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return "", fmt.Errorf("serve the dashboard: %w", err)
	}
	token := cryptorand.Text()
	server := &http.Server{
		Handler: web.Handler(s, &web.Options{ReadToken: token, Logger: h.log}), BaseContext: func(net.Listener) context.Context { return ctx }, ReadHeaderTimeout: time.Minute,
	}
	h.done.Go(func() { _ = server.Serve(l) }) // Serve returns when the server is closed below
	context.AfterFunc(ctx, func() { _ = server.Close() })
	return "http://" + l.Addr().String() + "/" + tokenFragment + token, nil
}

const (
	// tokenFragment precedes the token in a sign-in link.
	tokenFragment = "#token="

	// reloadAfter is the longest time that a simulated page stays open before it is reloaded.
	reloadAfter = 20 * time.Second

	// pageLoadTimeout is the time limit for loading a page's static files.
	pageLoadTimeout = 30 * time.Second
)

// A browser simulates web browsers that have the dashboard's Now page open.
type browser struct {
	base    string
	token   string
	client  *http.Client
	bytes   atomic.Int64
	lastErr atomic.Pointer[error] // most recent error
}

// openPages opens the run's dashboard pages. The returned function closes them and adds any errors
// to the report's notes.
func (r *run) openPages(ctx context.Context) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	base, token, _ := strings.Cut(r.ready[0].Web, tokenFragment)
	v := &browser{base: base, token: token, client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: MaxPages}}}
	var open sync.WaitGroup
	for range r.pages {
		open.Go(func() {
			for ctx.Err() == nil {
				if err := v.page(ctx); err != nil && ctx.Err() == nil {
					v.lastErr.Store(&err)
					_ = wait(ctx, time.Second) // pause before reconnecting, like a real browser
				}
			}
		})
	}
	return func() {
		cancel()
		open.Wait()
		v.client.CloseIdleConnections()
		if err := v.lastErr.Load(); err != nil {
			r.problems = append(r.problems, fmt.Sprintf("a dashboard page failed: %v", *err))
		}
		if v.bytes.Load() == 0 {
			r.problems = append(r.problems, "the dashboard pages received no data")
		}
	}
}

// page loads the static files and then reads the overview event stream until it is time to reload.
func (v *browser) page(ctx context.Context) error {
	loading, cancel := context.WithTimeout(ctx, pageLoadTimeout)
	defer cancel()
	for _, name := range []string{"", "style.css", "app.js", "lib.js", "now.js", "jobs.js", "job.js", "day.js", "edit.js"} {
		if err := v.get(loading, name, ""); err != nil {
			return err
		}
	}
	stays, leave := context.WithTimeout(ctx, time.Duration((0.5+rand.Float64()/2)*float64(reloadAfter)))
	defer leave()
	if err := v.get(stays, "api/v1/overview", "text/event-stream"); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return nil
}

func (v *browser) get(ctx context.Context, path, accept string) error {
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, v.base+path, http.NoBody)
	if err != nil {
		return fmt.Errorf("request %s: %w", path, err)
	}
	q.Header.Set("Accept", accept)
	q.Header.Set("Authorization", "Bearer "+v.token)
	answer, err := v.client.Do(q)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", path, answer.Status)
	}
	n, err := io.Copy(io.Discard, answer.Body)
	v.bytes.Add(n)
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return nil
}
