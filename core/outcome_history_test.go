package core_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// storedOutcomes returns the number and total size of a job's history entries. If id is empty, it measures
// the incident log.
func storedOutcomes(c *clustertest.Cluster, id string) (entries, size int) {
	c.T.Helper()
	q := core.LogQuery{Limit: core.MaxPage}
	if id != "" {
		q.Key = "job/" + id
	}
	for {
		page, err := c.Store.Log(c.T.Context(), q)
		if err != nil {
			c.T.Fatal(err)
		}
		if len(page) == 0 {
			return entries, size
		}
		for i := range page {
			entries, size = entries+1, size+len(page[i].Data)
		}
		last := page[len(page)-1]
		q.Before, q.BeforeKey = last.Time, last.Key
	}
}

func TestFailureOutputIsBounded(t *testing.T) {
	const fires, keep = 40, 5
	output := strings.Repeat("the disk is full\n", 2000)
	message := strings.Repeat("no room at all. ", 50)
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		p := c.Start(core.Options{}, func(_ context.Context, run core.Run) error {
			_, _ = run.Output().Write([]byte(output))
			return errors.New(message)
		})
		time.Sleep(time.Second)
		c.Put(core.Job{ID: "loud", Handler: "work", Schedule: core.Every(time.Second), Keep: keep, MaxRuns: fires})
		time.Sleep((fires + 5) * time.Second)

		if n, size := storedOutcomes(c, ""); n != fires || size > fires*1000 {
			t.Errorf("%d incidents of %d runs take %d bytes", n, fires, size)
		}
		if n, size := storedOutcomes(c, "loud"); n != keep || size < keep*16<<10 || size > keep*20<<10 {
			t.Errorf("%d history entries (keep is %d) use %d bytes", n, keep, size)
		}
		for _, brief := range []bool{false, true} {
			i := 0
			for o, err := range c.Client().Outcomes(t.Context(), core.OutcomeQuery{Brief: brief}) {
				if err != nil {
					t.Fatal(err)
				}
				whole := i < keep && !brief
				if whole != (o.Error == message) || whole != (len(o.Output) == 16<<10) || !strings.HasPrefix(message, o.Error) || len(o.Error) < 100 {
					t.Errorf("brief %v, incident %d: error of %d bytes, output of %d", brief, i, len(o.Error), len(o.Output))
				}
				i++
			}
			if i != fires {
				t.Errorf("brief %v: %d incidents of %d", brief, i, fires)
			}
		}

		if err := c.Client().Delete(t.Context(), "loud"); err != nil {
			t.Fatal(err)
		}
		if _, size := storedOutcomes(c, "loud"); size > keep*1000 {
			t.Errorf("the deleted job's history takes %d bytes", size)
		}
		for o, err := range c.Client().Outcomes(t.Context(), core.OutcomeQuery{}) {
			if err != nil || o.Output != "" || len(o.Error) < 100 {
				t.Fatalf("incident of the deleted job: %+v, %v", o, err)
			}
		}
		p.Stop()
		c.Running.Wait()
	})
}

// TestOutcomesAreOrderedByEndTime lets the run that ends first reach the store last.
func TestOutcomesAreOrderedByEndTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, store := &teamFleet{t: t}, memory.New()
		ctx, cancel := context.WithCancel(t.Context())
		var pods sync.WaitGroup
		defer func() { cancel(); pods.Wait() }()
		end := time.Now().Add(10 * time.Second)
		for name, delay := range map[string]time.Duration{"distant": 0, "near": 50 * time.Millisecond} {
			slow := faultstore.Rule{Methods: faultstore.Apply, If: faultstore.HasOps}
			if name == "distant" {
				slow.Delay = 200 * time.Millisecond
			}
			s, err := core.New(faultstore.Wrap(store, slow), &core.Options{Name: name, OnEvent: func(core.Event) {}})
			f.check(err)
			s.Handle("work", func(context.Context, core.Run) error {
				<-time.After(time.Until(end) + delay)
				return nil
			})
			f.Client = admin.New(s)
			pods.Go(func() { _ = s.Run(ctx) })
		}
		<-time.After(3 * time.Second)
		f.check(f.Put(ctx, core.Job{ID: "a", Handler: "work", Schedule: core.Manual(), EveryPod: "all"}))
		_, err := f.RunNow(ctx, "a")
		f.check(err)
		<-time.After(time.Minute)
		var got []string
		for o, err := range f.Outcomes(ctx, core.OutcomeQuery{Job: "a"}) {
			f.check(err)
			got = append(got, o.Pod)
		}
		if len(got) != 2 || got[0] != "near" {
			t.Errorf("the outcomes are from %v, want near and then distant", got)
		}
	})
}

// TestSimultaneousFailuresKeepTheNewestOutput ends more runs at once than one write has room for.
func TestSimultaneousFailuresKeepTheNewestOutput(t *testing.T) {
	const runs, keep = 50, 5
	bubble.Test(t, func(t *testing.T) {
		f := &teamFleet{t: t}
		store := clustertest.Distant(memory.New()) // results accumulate while a write is in flight
		s, err := core.New(store, &core.Options{OnEvent: func(core.Event) {}})
		f.check(err)
		end := time.Now().Add(20 * time.Second)
		s.Handle("loud", func(_ context.Context, run core.Run) error {
			_, err := run.Output().Write([]byte("no space left"))
			<-time.After(time.Until(end))
			return errors.Join(err, errors.New("failed"))
		})
		f.check(s.Put(t.Context(), core.Job{ID: "loud", Schedule: core.Manual(), Keep: keep, Overlap: core.OverlapAllow}))
		for range runs {
			_, err := s.RunNow(t.Context(), "loud")
			f.check(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		f.check(s.Run(ctx))
		j, err := s.Inspect(t.Context(), "loud")
		if f.check(err); j.Counts.Failed != runs || len(j.Recent) != keep {
			t.Fatalf("%d outcomes, and the counts %+v", len(j.Recent), j.Counts)
		}
		for _, o := range j.Recent {
			if o.Output != "no space left" {
				t.Errorf("%v has the output %q", o.Trigger, o.Output)
			}
		}
	})
}

// TestHistoryLargerThanOnePage fills a job's history with more than the 4 MiB that a store returns
// at once. The output consists of quotes, which double in size when they are stored. Several runs
// end at each instant, so a page ends between entries that have the same time.
func TestHistoryLargerThanOnePage(t *testing.T) {
	const keep, together = core.MaxSlots, 8
	output := strings.Repeat(`"`, 14<<10)
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		p := c.Start(core.Options{}, func(_ context.Context, run core.Run) error {
			_, err := run.Output().Write([]byte(output))
			time.Sleep(time.Until(time.Now().Truncate(10 * time.Second).Add(10 * time.Second)))
			return errors.Join(err, errors.New("failed"))
		})
		time.Sleep(time.Second)
		c.Put(core.Job{ID: "loud", Handler: "work", Schedule: core.Manual(), Keep: keep, Overlap: core.OverlapAllow})
		for range keep / together {
			for range together {
				if _, err := c.Client().RunNow(t.Context(), "loud"); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(10 * time.Second)
		}
		if _, size := storedOutcomes(c, "loud"); size < 5<<20 {
			t.Errorf("the history has %d bytes, want over 5 MiB", size)
		}

		outcomes := func(q core.OutcomeQuery) (all []core.Outcome) {
			for o, err := range c.Client().Outcomes(t.Context(), q) {
				if err != nil {
					t.Fatal(err)
				}
				all = append(all, o)
			}
			return all
		}
		status, err := c.Client().Job(t.Context(), "loud")
		if err != nil {
			t.Fatal(err)
		}
		for reader, got := range map[string][]core.Outcome{
			"the job's status":   status.Recent,
			"the job's outcomes": outcomes(core.OutcomeQuery{Job: "loud"}),
			"the incident log":   outcomes(core.OutcomeQuery{}),
		} {
			whole := 0
			for _, o := range got {
				if o.Output == output {
					whole++
				}
			}
			if whole != keep {
				t.Errorf("%s: %d of %d outcomes have their output, want %d", reader, whole, len(got), keep)
			}
		}
		p.Stop()
		c.Running.Wait()
	})
}
