package postgres

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

const (
	pods = 4
	jobs = 20 // each job fires every second
)

// A fleet is a set of in-process pods, each with its own store connection.
type fleet struct {
	client *core.Scheduler
	rounds int       // number of calls of schedule
	until  time.Time // the jobs' last fire time
	least  uint64    // total fire times after the last job was created
	most   uint64    // total fire times after the first job was created; equals least unless the machine is busy
	stop   func()    // stops the pods and waits for them

	mu       sync.Mutex
	executed map[string]int
	pods     map[string]int
}

// run starts the pods and creates jobs that fire for the given number of seconds.
func run(t *testing.T, address string, seconds int) *fleet {
	t.Helper()
	f := startPods(t, address)
	f.schedule(t, seconds)
	return f
}

func startPods(t *testing.T, address string) *fleet {
	t.Helper()
	f := &fleet{executed: map[string]int{}, pods: map[string]int{}}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	f.stop = sync.OnceFunc(func() { cancel(); wg.Wait() })
	for i := range pods {
		s, err := core.New(open(t, address), &core.Options{
			Name: fmt.Sprint("pod-", i), Logger: slog.New(slog.DiscardHandler),
			SessionTTL: 5 * time.Minute, // no pod may count as dead because the machine stalled
		})
		if err != nil {
			t.Fatal(err)
		}
		s.Handle("count", func(_ context.Context, r core.Run) error {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.executed[r.String()]++
			f.pods[r.Pod]++
			return nil
		})
		wg.Go(func() {
			if err := s.Run(ctx); err != nil {
				t.Error(err)
			}
		})
		f.client = s
	}
	t.Cleanup(f.stop) // before the stores are closed
	eventually(t, func() error {
		all, err := f.client.Pods(t.Context())
		if err == nil && len(all) < pods {
			err = fmt.Errorf("%d of %d pods have joined", len(all), pods)
		}
		return err
	})
	return f
}

// jobID returns the ID of a job that the latest call of schedule created.
func (f *fleet) jobID(i int) string { return fmt.Sprintf("job-%d-%d", f.rounds, i) }

// schedule creates more jobs that fire for the given number of seconds.
func (f *fleet) schedule(t *testing.T, seconds int) {
	t.Helper()
	from := time.Now().Add(3 * time.Second).Truncate(time.Second)
	f.until = from.Add(time.Duration(seconds) * time.Second)
	f.rounds++
	var all []core.Job
	for i := range jobs {
		all = append(all, core.Job{
			ID: f.jobID(i), Handler: "count", Schedule: core.Every(time.Second), NotBefore: from, NotAfter: f.until,
			Overlap: core.OverlapAllow,                   // on a busy machine, a run may be recorded after the next fire time, which must not be skipped
			Misfire: core.Misfire{Mode: core.MisfireAll}, // a fire time runs however late it is claimed
		})
	}
	f.most += fires(from, f.until, time.Now())
	if err := f.client.Put(t.Context(), all...); err != nil {
		t.Fatal(err)
	}
	f.least += fires(from, f.until, time.Now())
}

// fires returns the total number of fire times if all jobs were created at time put. A job has no
// fire times before its creation.
func fires(from, until, put time.Time) uint64 {
	var n uint64
	for at := from; !at.After(until); at = at.Add(time.Second) {
		if at.After(put) {
			n += jobs
		}
	}
	return n
}

// settle waits until every fire time of every job has an outcome, and returns the totals.
func (f *fleet) settle(t *testing.T) core.Counts {
	t.Helper()
	<-time.After(time.Until(f.until))
	var sum core.Counts
	eventually(t, func() error {
		sum = core.Counts{}
		for js, err := range f.client.Jobs(t.Context(), core.JobQuery{}) {
			if err != nil {
				return err
			}
			if !js.Counts.Balanced() {
				t.Errorf("job %s does not add up: %+v", js.ID, js.Counts)
			}
			if !js.Next.IsZero() {
				return fmt.Errorf("job %s has yet to fire at %v", js.ID, js.Next)
			}
			sum.Fires += js.Counts.Fires
			sum.Pending += js.Counts.Pending
			sum.Succeeded += js.Counts.Succeeded
			sum.Lost += js.Counts.Lost
			sum.SkippedMisfire += js.Counts.SkippedMisfire
			sum.SkippedOverlap += js.Counts.SkippedOverlap
		}
		if sum.Fires < f.least || sum.Pending != 0 {
			return fmt.Errorf("of %d to %d fire times there are outcomes of %+v", f.least, f.most, sum)
		}
		return nil
	})
	return sum
}

// counts is like settle, but then stops the pods and checks that no trigger ran twice.
func (f *fleet) counts(t *testing.T) core.Counts {
	t.Helper()
	sum := f.settle(t)
	f.stop()
	if sum.Fires > f.most {
		t.Errorf("of at most %d fire times there are outcomes of %+v", f.most, sum)
	}
	for trigger, n := range f.executed {
		if n != 1 {
			t.Errorf("%s was executed %d times", trigger, n)
		}
	}
	return sum
}

// TestFourPods checks that no trigger is duplicated or missed and that every pod runs some
// triggers.
func TestFourPods(t *testing.T) {
	srv := start(t)
	f := run(t, srv.url(srv.place()), 8)
	eventually(t, func() error { // on a busy machine, a pod may get its share of the jobs only later
		f.settle(t)
		f.mu.Lock()
		byPod := maps.Clone(f.pods)
		f.mu.Unlock()
		if len(byPod) == pods {
			return nil
		}
		f.schedule(t, 2)
		return fmt.Errorf("runs by pod: %v", byPod)
	})
	sum := f.counts(t)
	if sum.Succeeded != sum.Fires || uint64(len(f.executed)) != sum.Fires {
		t.Errorf("%d executed; %+v", len(f.executed), sum)
	}
}

// TestServerRestartsUnderPods restarts the server while pods are running. No trigger may run twice,
// every fire time must have an outcome, and triggers that fire after the restart must run.
func TestServerRestartsUnderPods(t *testing.T) {
	srv := start(t)
	f := run(t, srv.url(srv.place()), 8)
	eventually(t, func() error {
		f.mu.Lock()
		defer f.mu.Unlock()
		if len(f.executed) < 2*jobs {
			return fmt.Errorf("%d triggers have run", len(f.executed))
		}
		return nil
	})
	srv.end(syscall.SIGQUIT)
	<-time.After(time.Second) // at least one fire time passes while the server is down
	srv.run()
	f.settle(t)
	f.schedule(t, 5)
	sum := f.counts(t)
	if n := uint64(len(f.executed)); n < sum.Succeeded || n > sum.Succeeded+sum.Lost || sum.Succeeded+sum.Lost+sum.SkippedMisfire+sum.SkippedOverlap != sum.Fires {
		t.Errorf("%d executed; %+v", n, sum)
	}
	last := core.Trigger{Fire: f.until.UTC()}
	for i := range jobs {
		last.Job = f.jobID(i)
		if f.executed[last.String()] != 1 {
			t.Errorf("%s, after the restart, was executed %d times", last, f.executed[last.String()])
		}
	}
	t.Logf("%+v", sum)
}

// TestCommand creates a job through the command line and reads it back, to check that the command
// opens this backend from a URL.
func TestCommand(t *testing.T) {
	srv := start(t)
	bin := filepath.Join(t.TempDir(), "belfry-postgres")
	if out, err := exec.Command("go", "build", "-o", bin, "./cmd/belfry-postgres").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	address := srv.url(srv.place())
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"job", "add", "hello", "--every", "1h", "--handler", "log"}, "created hello"},
		{[]string{"job", "get", "hello"}, "every 1h"},
	} {
		out, err := exec.Command(bin, append(c.args, "--backend", address)...).CombinedOutput()
		if err != nil || !bytes.Contains(out, []byte(c.want)) {
			t.Errorf("%q: %v\n%s", c.args, err, out)
		}
	}
}
