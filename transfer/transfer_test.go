package transfer_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/transfer"
)

// A site is a store with a client and, after start, one pod.
type site struct {
	*admin.Client

	t     *testing.T
	store *memory.Store
	stop  func()

	mu   sync.Mutex
	runs []core.Run
}

// slowRun is the duration of a slow run. It makes the runs that wait for its worker misfire.
const slowRun = 70 * time.Second

func newSite(t *testing.T, o core.Options) *site {
	t.Helper()
	store := memory.New()
	return newSiteBehind(t, store, store, o)
}

// newSiteBehind returns a site whose client and pod reach the store through conn.
func newSiteBehind(t *testing.T, store *memory.Store, conn core.Store, o core.Options) *site {
	t.Helper()
	s := &site{t: t, store: store}
	o.Logger, o.Drain = slog.New(slog.DiscardHandler), -1
	pod, err := core.New(conn, &o)
	must(t, err)
	s.Client = admin.New(pod)
	s.Handle("work", func(ctx context.Context, r core.Run) error {
		s.mu.Lock()
		s.runs = append(s.runs, r)
		s.mu.Unlock()
		switch r.Labels["does"] {
		case "fail":
			return fmt.Errorf("failure of %v", r.Trigger)
		case "slow":
			<-time.After(slowRun)
		case "checkpoint":
			return r.SaveCheckpoint(ctx, core.JSON("saved"))
		case "hang":
			<-ctx.Done()
			return ctx.Err()
		}
		return nil
	})
	return s
}

func (s *site) start() *site {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = s.Run(ctx) })
	s.stop = func() { cancel(); wg.Wait() }
	s.t.Cleanup(s.stop)
	<-time.After(time.Second / 2)
	return s
}

func (s *site) put(jobs ...core.Job) {
	s.t.Helper()
	must(s.t, s.Put(s.t.Context(), jobs...))
}

func (s *site) job(id string) core.JobStatus {
	s.t.Helper()
	j, err := s.Job(s.t.Context(), id)
	must(s.t, err)
	return j
}

// ran returns the runs of a job that the site's handler has executed.
func (s *site) ran(id string) []core.Run {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.runs), func(r core.Run) bool { return r.Job != id })
}

func (s *site) backup() []byte {
	s.t.Helper()
	var b bytes.Buffer
	_, err := transfer.Backup(s.t.Context(), s.store, &b, transfer.BackupOptions{})
	must(s.t, err)
	return b.Bytes()
}

func (s *site) restore(file []byte, o transfer.RestoreOptions) (transfer.Restored, error) {
	return transfer.Restore(s.t.Context(), s.store, bytes.NewReader(file), o)
}

func (s *site) migrateTo(to *site) error {
	_, err := transfer.Migrate(s.t.Context(), s.store, to.store, core.MigrateOptions{SourceName: "old", TargetName: "new", AllowUnserved: true})
	return err
}

func (s *site) migrateFromDeadPods(to *site) error {
	_, err := transfer.Migrate(s.t.Context(), s.store, to.store, core.MigrateOptions{AssumeDead: true})
	return err
}

func job(id string, schedule core.Schedule, does string) core.Job {
	return core.Job{ID: id, Handler: "work", Schedule: schedule, Labels: map[string]string{"does": does}}
}

// fill gives the site every kind of durable data, and stops its pod.
func (s *site) fill() {
	ctx, t := s.t.Context(), s.t
	_, err := s.PutCalendar(ctx, core.Calendar{Name: "holidays", Days: []core.DayOff{{Day: 11316, Name: "Christmas"}}})
	must(t, err)
	failing, daily, retry := job("failing", core.Every(time.Second), "fail"), job("daily", core.Cron("0 3 * * *", "UTC"), ""), job("retry", core.Manual(), "fail")
	failing.Keep, failing.MaxRuns, failing.Group = 200, 150, "pool"
	daily.DaysOff = []string{"holidays"}
	retry.Retry = core.Retry{Max: 1, Delay: 24 * time.Hour, Cap: 24 * time.Hour}
	s.put(failing, daily, retry, job("paused", core.Every(time.Hour), ""), job("deleted", core.Manual(), "fail"))
	must(t, s.Pause(ctx, "paused", "a reason", time.Time{}))
	_, err = s.Skip(ctx, "daily", "not today", time.Time{})
	must(t, err)
	_, err = s.Enqueue(ctx, core.Task{Handler: "work", ID: "reminder", At: time.Now().Add(48 * time.Hour)})
	must(t, err)
	for _, id := range []string{"retry", "deleted"} {
		_, err = s.RunNow(ctx, id)
		must(t, err)
	}
	<-time.After(15 * time.Minute)
	must(t, s.Delete(ctx, "deleted"))
	future := core.Op{Old: core.Record{Key: "future/feature"}, New: core.Record{Spec: []byte("a"), State: []byte("b")}}
	future.History = []core.Entry{{Slot: 3, Time: time.Now(), Data: []byte("c")}}
	_, err = s.store.Apply(ctx, []core.Op{future})
	must(t, err)
	s.stop()
}

// contents describes everything that fill has stored, as users see it.
func (s *site) contents() string {
	ctx, t := s.t.Context(), s.t
	var b strings.Builder
	for j, err := range s.Jobs(ctx, core.JobQuery{}) {
		must(t, err)
		j = s.job(j.ID)
		fmt.Fprintln(&b, j.ID, j.Schedule, j.Next, j.Counts, j.Paused, len(j.Pending), j.Progress.Skips)
		for _, o := range j.Recent {
			fmt.Fprintln(&b, " ", o.Trigger, o.Kind, o.Token, o.Error, o.Reason)
		}
	}
	for o, err := range s.Outcomes(ctx, core.OutcomeQuery{}) {
		must(t, err)
		fmt.Fprintln(&b, "incident", o.Trigger, o.Error)
	}
	calendars, err := s.Calendars(ctx)
	must(t, err)
	recs, err := s.store.Get(ctx, core.GetQuery{Keys: []string{"future/feature"}, Spec: true})
	must(t, err)
	log, err := s.store.Log(ctx, core.LogQuery{Key: "future/feature", Limit: 10})
	must(t, err)
	fmt.Fprintf(&b, "%v %s %s %v", calendars, recs[0].Spec, recs[0].State, log)
	return b.String()
}

func wantSame(t *testing.T, got, want string) {
	t.Helper()
	if got != want || strings.Count(want, "failure of failing@") != 300 || !strings.Contains(want, "incident deleted@") {
		t.Errorf("the contents differ or are incomplete:\n%s\n\nwant:\n%s", got, want)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err, kind error, text string) {
	t.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %q and the text %q", err, kind, text)
	}
}

// dyingAfter returns a store that is closed after a number of writes.
func dyingAfter(store core.Store, writes int) core.Store {
	return countedStore{store, new(atomic.Int64), func(n int64) error {
		if n > int64(writes) {
			return core.ErrClosed
		}
		return nil
	}}
}
