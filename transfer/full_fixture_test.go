package transfer_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/quota"
	"github.com/belfry-io/belfry/transfer"
)

// A countedStore calls before with the number of each write, starting at 1.
type countedStore struct {
	core.Store

	writes *atomic.Int64
	before func(n int64) error
}

func (s countedStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if len(ops) > 0 {
		if err := s.before(s.writes.Add(1)); err != nil {
			return core.Applied{}, err
		}
	}
	return s.Store.Apply(ctx, ops)
}

// A fullTarget is an old backend with every kind of record, and a standby that the test can fill.
type fullTarget struct {
	t        *testing.T
	old, new *site
	quota    *quota.Store

	once      []string // jobs that must run exactly once
	lockToken uint64   // the highest that was issued
}

// lastDue is how long after the setup the last of the jobs in once falls due.
const lastDue = 50 * time.Second

func newFullTarget(t *testing.T, smallWrites bool) *fullTarget {
	t.Helper()
	store := memory.New()
	f := &fullTarget{t: t, quota: quota.New(store)}
	f.quota.SmallWrites = smallWrites
	f.old, f.new = newSite(t, core.Options{}).start(), newSiteBehind(t, store, f.quota, core.Options{Standby: true}).start()
	f.addJobs()
	f.addSharedRecords()
	<-time.After(250 * time.Millisecond) // the migration's waits then end between two due times
	return f
}

func (f *fullTarget) addJobs() {
	t, ctx, now := f.t, f.t.Context(), time.Now()
	declared := []core.Job{job("tick", core.Every(5*time.Second), ""), job("declared", core.At(now.Add(20*time.Second)), "")}
	for _, s := range []*site{f.old, f.new} {
		_, err := s.Sync(ctx, "set", declared, nil)
		must(t, err)
		f.enqueue(s, core.Task{ID: "both", At: now.Add(15 * time.Second)})
	}
	up := job("up", core.At(now.Add(4*time.Second)), "")
	up.OnSuccess = []string{"down"}
	f.old.put(job("down", core.Manual(), ""), up)
	f.once = append(f.once, "declared", "up", "down")
	for _, after := range []time.Duration{4 * time.Second, 7 * time.Second, lastDue} {
		f.enqueue(f.old, core.Task{At: now.Add(after), AtMostOnce: true, Retention: time.Minute})
		f.enqueue(f.old, core.Task{At: now.Add(after), Group: "pool"})
	}
	f.enqueue(f.new, core.Task{ID: "standby"})
	f.enqueue(f.new, core.Task{At: now.Add(lastDue), Retention: time.Minute})
}

func (f *fullTarget) enqueue(s *site, task core.Task) {
	task.Handler = "work"
	enqueued, err := s.Enqueue(f.t.Context(), task)
	must(f.t, err)
	f.once = append(f.once, enqueued.Job)
}

func (f *fullTarget) addSharedRecords() {
	t, ctx := f.t, core.WithActor(f.t.Context(), "setup")
	_, err := f.old.PutCalendar(ctx, core.Calendar{Name: "holidays"})
	must(t, err)
	for name, s := range map[string]*site{"old": f.old, "new": f.new} {
		_, err = s.CreateToken(ctx, admintype.Token{Name: name, Role: admintype.RoleEditor})
		must(t, err)
		must(t, s.Hold(ctx, admintype.Hold{Queue: name, Reason: name}))
	}
	_, err = f.old.store.Apply(ctx, []core.Op{{Old: core.Record{Key: "future/feature"}, New: core.Record{State: []byte("state")}}})
	must(t, err)
	f.lock(f.old)
}

// lock acquires and releases a lock, and checks its fencing token.
func (f *fullTarget) lock(s *site) {
	f.t.Helper()
	l, err := s.TryLock(f.t.Context(), "lock")
	if err != nil {
		f.t.Fatal(err)
	}
	if l.Token() <= f.lockToken {
		f.t.Errorf("the lock has the token %d after %d", l.Token(), f.lockToken)
	}
	f.lockToken = l.Token()
	must(f.t, l.Unlock(f.t.Context()))
}

// migrate runs a migrator towards a site. It fills the new backend ahead of the migrator's write number
// fillAt to that backend, and kills the migrator ahead of its write number killAt to either backend.
func (f *fullTarget) migrate(to *site, fillAt, killAt int64) error {
	var writes, writesToNew atomic.Int64
	fill := func(n int64) error {
		if n == fillAt {
			f.awaitOutcomes()
			f.quota.Full.Store(true)
		}
		return nil
	}
	kill := func(n int64) error {
		if killAt != 0 && n >= killAt {
			return core.ErrClosed
		}
		return nil
	}
	from, target := countedStore{f.old.store, &writes, kill}, countedStore{countedStore{f.quota, &writesToNew, fill}, &writes, kill}
	if to == f.old {
		from, target = target, from
	}
	ctx, cancel := context.WithTimeout(f.t.Context(), 5*time.Minute)
	defer cancel()
	_, err := transfer.Migrate(ctx, from, target, core.MigrateOptions{AllowUnserved: true})
	return err
}

// awaitOutcomes lets the runs that have just started in the new backend record their outcomes, because they
// would otherwise run again (see TestRunsInAFullTarget). Other writes of the migrator can start more of them
// during the wait, and some tests have runs that never end.
func (f *fullTarget) awaitOutcomes() {
	unrecorded := func(id string) bool {
		job, err := f.new.Job(f.t.Context(), id)
		return err == nil && len(job.Pending) > 0 && len(f.new.ran(id)) > 0
	}
	for range 5 {
		<-time.After(13 * time.Millisecond)
		if !slices.ContainsFunc(f.once, unrecorded) {
			return
		}
	}
}

// wantAllIn gives the new backend room. It then checks that only s runs jobs, that s has every record, and
// that no work was lost or repeated.
func (f *fullTarget) wantAllIn(s *site) {
	t, other := f.t, f.new
	t.Helper()
	if s == f.new {
		other = f.old
	}
	runsOf := func(s *site) int {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.runs)
	}
	before, ticks := runsOf(other), len(s.ran("tick"))
	f.quota.Full.Store(false)
	<-time.After(lastDue + 10*time.Second)
	if runsOf(other) != before || len(s.ran("tick")) < ticks+5 {
		t.Errorf("%d runs in the backend that the jobs have left, and %d ticks in the other", runsOf(other)-before, len(s.ran("tick"))-ticks)
	}
	for _, id := range f.once {
		if n := len(f.old.ran(id)) + len(f.new.ran(id)); n != 1 {
			t.Errorf("%s ran %s in the old backend and %s in the new one", id, describeAttempts(f.old.ran(id)), describeAttempts(f.new.ran(id)))
		}
	}
	f.wantNoRepeatedTick()
	f.wantSharedRecords(s)
}

func describeAttempts(runs []core.Run) (list []string) {
	for i := range runs {
		list = append(list, fmt.Sprintf("attempt %d at %s", runs[i].Attempt, runs[i].Claimed.Format(time.StampMilli)))
	}
	return list
}

func (f *fullTarget) wantNoRepeatedTick() {
	f.t.Helper()
	seen := map[int64]bool{}
	for _, r := range append(f.old.ran("tick"), f.new.ran("tick")...) {
		if seen[r.Fire.Unix()] {
			f.t.Errorf("%v ran twice", r.Trigger)
		}
		seen[r.Fire.Unix()] = true
	}
}

func (f *fullTarget) wantSharedRecords(s *site) {
	t, ctx := f.t, f.t.Context()
	t.Helper()
	var got []string
	calendars, err := s.Calendars(ctx)
	must(t, err)
	for i := range calendars {
		got = append(got, "calendar "+calendars[i].Name)
	}
	tokens, err := s.Tokens(ctx)
	must(t, err)
	for i := range tokens {
		got = append(got, "token "+tokens[i].Name)
	}
	maintenance, err := s.Maintenance(ctx)
	must(t, err)
	for _, h := range maintenance.Holds {
		got = append(got, "hold "+h.Queue)
	}
	entries := 0
	for e, err := range s.Audit(ctx, admintype.AuditQuery{}) {
		if must(t, err); e.By == "setup" {
			entries++
		}
	}
	got = append(got, fmt.Sprint("audit ", entries))
	for _, prefix := range []string{"future/", "escrow/"} {
		recs, err := s.store.List(ctx, core.ListQuery{Prefix: prefix, Limit: 10})
		must(t, err)
		for i := range recs {
			got = append(got, fmt.Sprintf("%s %s", recs[i].Key, recs[i].State))
		}
	}
	slices.Sort(got)
	const want = "audit 5, calendar holidays, future/feature state, hold new, hold old, token new, token old"
	if text := strings.Join(got, ", "); text != want {
		t.Errorf("the records are %s, want %s", text, want)
	}
	if m, err := s.Migration(ctx); m != nil || err != nil {
		t.Errorf("the backend is not in normal operation: %+v, %v", m, err)
	}
	f.lock(s)
}
