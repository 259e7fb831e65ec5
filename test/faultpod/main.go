// Command faultpod is a pod with built-in fault injection, used by the tests in test/faults. It can
// kill itself before or after a claim, inside a handler or before a completion. It can also delay or drop
// responses to calls that the store has executed, and skew its clock.
//
// Start it like "belfry pod". SIGUSR1 arms the faults, SIGUSR2 disarms them and SIGTERM drains the
// pod.
//
// Its "record" handler writes to the execution log when a run starts, whereas the belfry binary's
// handler writes when a run ends. A killed run therefore leaves a line, and a trigger that started
// twice leaves two. The handler ignores cancellation. With -task-log, the pod also has a "task"
// handler, which logs the start and the end of each run (see package runlog). With -http-socket, it
// serves the health checks and the metrics.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/backend/redis"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/evidence"
	"github.com/belfry-io/belfry/metrics"
	"github.com/belfry-io/belfry/test/internal/runlog"
	"github.com/belfry-io/belfry/web"
)

func main() {
	redis.Quiet()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "faultpod:", err)
		os.Exit(1)
	}
}

// A config holds the parsed command line.
type config struct {
	backend  string
	evidence string
	taskLog  string
	socket   string
	adopt    string
	options  core.Options
	faults   faults
	least    time.Duration // minimum handler duration
	most     time.Duration // maximum handler duration
}

// faults describes the faults that are injected while the pod is armed.
type faults struct {
	armed  atomic.Bool
	point  string        // point at which the pod kills itself; empty means never
	prefix string        // the pod kills itself only for job IDs with this prefix
	ttl    time.Duration // session TTL, used to distinguish claims from other changes
	lose   float64       // fraction of calls whose responses are dropped
	delay  time.Duration // longest delay of a response
	lost   atomic.Int64  // number of responses dropped so far
	skew   time.Duration // offset added to the pod's clock
	log    *slog.Logger  // reports the first dropped response

	mu     sync.Mutex // guards source
	source *rand.ChaCha8
}

// These are the points at which a pod can kill itself.
const (
	beforeClaim      = "before-claim"      // a claim is about to be sent
	afterClaim       = "after-claim"       // the claim is granted, but the handler has not started
	midRun           = "mid-run"           // in the middle of a handler
	beforeCompletion = "before-completion" // the handler has returned, and its outcome is about to be sent
)

func parse(args []string) (*config, error) {
	p := &config{}
	f := flag.NewFlagSet("faultpod", flag.ContinueOnError)
	f.StringVar(&p.backend, "backend", "", "URL of the store")
	f.StringVar(&p.evidence, "evidence", "", "directory for the execution log")
	f.StringVar(&p.taskLog, "task-log", "", "file to which the task handler appends")
	f.StringVar(&p.socket, "http-socket", "", "Unix socket on which to serve HTTP")
	f.StringVar(&p.options.Name, "name", "", "the pod's name")
	f.DurationVar(&p.options.SessionTTL, "session-ttl", 10*time.Second, "time without a heartbeat after which other pods take over")
	f.IntVar(&p.options.Concurrency, "concurrency", 0, "number of handlers that may run at once")
	f.BoolVar(&p.options.Standby, "standby", false, "prepare an empty store for a migration")
	f.StringVar(&p.adopt, "on-rollback", "stop", "stop or adopt")
	f.DurationVar(&p.least, "least", 5*time.Millisecond, "minimum handler duration")
	f.DurationVar(&p.most, "most", 50*time.Millisecond, "maximum handler duration")
	f.StringVar(&p.faults.point, "point", "", "where to kill the pod: before-claim, after-claim, mid-run, before-completion")
	f.StringVar(&p.faults.prefix, "prefix", "", "kill the pod only for job IDs with this prefix")
	f.Float64Var(&p.faults.lose, "lose", 0, "fraction of calls whose responses are dropped, from 0 to 1")
	f.DurationVar(&p.faults.delay, "delay", 0, "longest random delay of a response")
	f.DurationVar(&p.faults.skew, "skew", 0, "offset to add to the pod's clock")
	armed := f.Bool("armed", false, "arm the faults at startup")
	seed := f.Uint64("seed", 1, "random seed for choosing the responses to drop")
	if len(args) == 0 || args[0] != "pod" {
		return nil, errors.New(`the first argument must be "pod"`)
	}
	if err := f.Parse(args[1:]); err != nil {
		return nil, err
	}
	if err := p.check(); err != nil {
		return nil, err
	}
	p.faults.armed.Store(*armed)
	p.faults.ttl = p.options.SessionTTL
	var key [32]byte
	copy(key[:], fmt.Sprint(p.options.Name, *seed))
	p.faults.source = rand.NewChaCha8(key)
	return p, nil
}

func (p *config) check() error {
	points := []string{beforeClaim, afterClaim, midRun, beforeCompletion}
	switch {
	case p.faults.point != "" && !slices.Contains(points, p.faults.point):
		return &core.FieldError{Field: "point", Problem: fmt.Sprintf("%q is not a fault point", p.faults.point), Remedy: "use one of " + strings.Join(points, ", ")}
	case p.faults.lose < 0 || p.faults.lose > 1:
		return &core.FieldError{Field: "lose", Problem: fmt.Sprintf("%v is out of range", p.faults.lose), Remedy: "use 0 to 1"}
	case p.adopt != "stop" && p.adopt != "adopt":
		return &core.FieldError{Field: "on-rollback", Problem: fmt.Sprintf("%q is not a valid value", p.adopt), Remedy: "use stop or adopt"}
	case p.evidence == "":
		return &core.FieldError{Field: "evidence", Problem: "is missing", Remedy: "name a directory"}
	case p.least < 0 || p.least > p.most:
		return &core.FieldError{Field: "least", Problem: fmt.Sprintf("%v is negative or more than %v", p.least, p.most), Remedy: "use a duration between 0 and the value of -most"}
	}
	return nil
}

func run(ctx context.Context, args []string) error {
	p, err := parse(args)
	if err != nil {
		return err
	}
	p.options.Logger = slog.New(slog.NewJSONHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	slog.SetDefault(p.options.Logger) // also used by stores that log
	p.faults.log = p.options.Logger
	collector := metrics.New()
	var tasks *runlog.Writer
	if p.taskLog != "" {
		if tasks, err = runlog.Append(p.taskLog); err != nil {
			return err
		}
		defer tasks.Close() //nolint:errcheck // every write is unbuffered and checked
		p.options.OnEvent = p.onEvent(tasks, collector)
	}
	store, err := all.Openers().Open(ctx, p.backend)
	if err != nil {
		return err
	}
	p.options.Now = p.faults.now
	p.options.Adopt = p.adopt == "adopt"
	s, err := core.New(newFaultyStore(store, &p.faults), &p.options)
	if err != nil {
		return errors.Join(err, store.Close())
	}
	writer := evidence.NewWriter(p.evidence)
	s.Handle("record", p.handler(writer))
	if p.taskLog != "" {
		s.Handle("task", p.taskHandler(tasks))
	}
	if p.socket != "" {
		if err := serve(ctx, p.socket, web.Handler(s, &web.Options{Trust: func(*http.Request) bool { return true }, Metrics: collector})); err != nil {
			return errors.Join(err, store.Close())
		}
	}
	stop := p.faults.listen()
	err = s.Run(ctx)
	stop()
	return errors.Join(err, writer.Close(), store.Close())
}

// listen handles the signals that arm and disarm the faults until stop is called.
func (f *faults) listen() (stop func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGUSR1, syscall.SIGUSR2)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for sig := range signals {
			f.armed.Store(sig == syscall.SIGUSR1)
		}
	}()
	return func() {
		signal.Stop(signals)
		close(signals)
		<-done
	}
}

// now returns the pod's time, which is skewed while the pod is armed.
func (f *faults) now() time.Time {
	if !f.armed.Load() {
		return time.Now()
	}
	return time.Now().Round(0).Add(f.skew)
}

// at kills the pod if it is armed and both the point and the job match the configuration.
func (f *faults) at(point, job string) {
	if f.armed.Load() && f.point == point && strings.HasPrefix(job, f.prefix) {
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {} // block until the signal arrives
	}
}

// handler returns the "record" handler. It logs the machine's real time even if the pod's clock is
// skewed.
func (p *config) handler(w *evidence.Writer) core.Handler {
	return func(_ context.Context, run core.Run) error {
		start := time.Now()
		err := w.Write(evidence.Execution{
			Job: run.Job, Fire: run.Fire, Nominal: run.Nominal, Start: start, End: time.Now(),
			Pod: run.Pod, Session: run.Session, Attempt: run.Attempt, Token: run.Token,
		})
		if err != nil {
			return err
		}
		p.work(run.Job)
		return nil
	}
}

// work waits for the job's handler duration. The mid-run fault point is halfway through.
func (p *config) work(job string) {
	half := p.handlerDuration(job) / 2
	<-time.After(half)
	p.faults.at(midRun, job)
	<-time.After(half)
}

// handlerDuration returns a duration between the configured minimum and maximum. It is derived from
// the job ID, so all runs of a job take equally long.
func (p *config) handlerDuration(job string) time.Duration {
	h := uint32(2166136261)
	for i := range len(job) {
		h = (h ^ uint32(job[i])) * 16777619
	}
	return p.least + time.Duration(h%1000)*(p.most-p.least)/1000
}
