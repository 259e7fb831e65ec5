package transfer_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
)

// A recordFixture is a row of the table that describes stored data.
type recordFixture struct {
	keys   []string // the record keys and key prefixes that the row covers
	fields []string // the fields of a job's state that the row covers

	// create adds the data to a site, and returns a function that reports whether a site has it.
	create func(*site) (present func(*site) bool)
}

func recordFixtures() map[string]recordFixture {
	return map[string]recordFixture{
		"A job's definition, counts, history and fencing token": {
			keys: []string{"job/"}, create: createFailedJob,
			fields: []string{"SpecRev", "Token", "Claimed", "Seq", "SuccessFire", "OldSuccess", "Recent", "Counts", "Failure", "streak", "WorkTime", "IrregularFailure"},
		},
		"A job's checkpoint":                                  {fields: []string{"Checkpoint"}, create: createCheckpoint},
		"A job's pause":                                       {fields: []string{"Mode", "PauseReason", "Since", "Until"}, create: createPause},
		"The successes that a join has collected":             {fields: []string{"Join", "JoinHeldFrom"}, create: createHalfJoin},
		"The current interval of an `after completion` job":   {fields: []string{"IntervalStart"}, create: createInterval},
		"The incident log":                                    {fields: []string{"RemoveAt"}, create: createIncident},
		"The audit log":                                       {keys: []string{"audit/"}, fields: []string{"Audit"}, create: createAuditEntry},
		"Calendars":                                           {keys: []string{"calendar/"}, create: createCalendar},
		"`Sync` declarations":                                 {keys: []string{"sync/"}, create: createDeclaration},
		"A group's rate-limit window":                         {keys: []string{"group/"}, create: createRateWindow},
		"A lock's fencing token":                              {keys: []string{"lock/"}, create: createLock},
		"The order of ordered tasks":                          {keys: []string{"ticket"}, fields: []string{"Place"}, create: createOrderedTask},
		"The names of task queues":                            {keys: []string{"queue/"}, create: createQueue},
		"The notification state":                              {keys: []string{"notify"}, create: opaque("notify", "notify/chunk/1")},
		"The location of the archive":                         {keys: []string{"archive/"}, create: opaque("archive/1")},
		"Records of a later version":                          {create: opaque("future/1")},
		"Holds and cordons":                                   {keys: []string{"maintenance"}, create: createMaintenance},
		"Overrides of groups and queues":                      {keys: []string{"overrides"}, create: createOverrides},
		"Named tokens":                                        {keys: []string{"token/"}, create: createToken},
		"Pod sessions":                                        {keys: []string{"session/"}, create: createSession},
		"The live output of runs":                             {keys: []string{"output/"}, create: opaque("output/1")},
		"Temporary copies of a move back from a full backend": {keys: []string{"escrow/"}, create: opaque("escrow/job/copy")},
		"The roster of the pods":                              {keys: []string{"roster"}, create: opaque("roster")},
		"The list of open problems":                           {keys: []string{"problems"}, create: opaque("problems")},
		"The job census":                                      {keys: []string{"census"}, create: opaque("census")},
		"The backend's own metadata":                          {keys: []string{"belfry"}, create: createMetadata},
	}
}

// runOnce starts a manual job, and returns the run.
func (s *site) runOnce(id string) core.Run {
	s.t.Helper()
	_, err := s.RunNow(s.t.Context(), id)
	must(s.t, err)
	<-time.After(2 * time.Second)
	runs := s.ran(id)
	if len(runs) == 0 {
		s.t.Fatalf("%s has not run", id)
	}
	return runs[len(runs)-1]
}

func (s *site) record(key string) core.Record {
	s.t.Helper()
	recs, err := s.store.Get(s.t.Context(), core.GetQuery{Keys: []string{key}, Spec: true})
	must(s.t, err)
	return recs[0]
}

func createFailedJob(origin *site) func(*site) bool {
	origin.put(job("failed", core.Manual(), "fail"))
	first := origin.runOnce("failed")
	return func(s *site) bool {
		j := s.job("failed")
		kept := j.Counts.Failed == 1 && len(j.Recent) == 1 && strings.HasPrefix(j.Recent[0].Error, "failure of failed@")
		kept = kept && j.FailureStreak != nil && j.FailureStreak.Since.Equal(first.Fire)
		return kept && s.runOnce("failed").Token > first.Token
	}
}

func createOrderedTask(origin *site) func(*site) bool {
	task, err := origin.Enqueue(origin.t.Context(), core.Task{Handler: "unserved", Group: "ordered", Ordered: true, At: time.Now().AddDate(1, 0, 0)})
	must(origin.t, err)
	ticket, clock := origin.job(task.Job).Progress.Ticket, origin.record("ticket").State
	return func(s *site) bool {
		return !ticket.IsZero() && s.job(task.Job).Progress.Ticket.Equal(ticket) && bytes.Equal(s.record("ticket").State, clock)
	}
}

func createCheckpoint(origin *site) func(*site) bool {
	origin.put(job("checkpoint", core.Manual(), "checkpoint"))
	origin.runOnce("checkpoint")
	return func(s *site) bool { return !s.runOnce("checkpoint").Checkpoint.IsZero() }
}

func createPause(origin *site) func(*site) bool {
	origin.put(job("paused", core.Every(time.Minute), ""))
	must(origin.t, origin.Pause(origin.t.Context(), "paused", "a reason", time.Now().Add(24*time.Hour)))
	since := time.Now()
	return func(s *site) bool {
		paused := s.job("paused").Paused
		return paused != nil && paused.Reason == "a reason" && !slices.ContainsFunc(s.ran("paused"), func(r core.Run) bool { return r.Fire.After(since) })
	}
}

func createIncident(origin *site) func(*site) bool {
	origin.put(job("deleted", core.Manual(), "fail"))
	origin.runOnce("deleted")
	must(origin.t, origin.Delete(origin.t.Context(), "deleted"))
	return func(s *site) bool {
		incidents := 0
		for o, err := range s.Outcomes(s.t.Context(), core.OutcomeQuery{}) {
			must(s.t, err)
			if o.Job == "deleted" {
				incidents++
			}
		}
		_, err := s.Job(s.t.Context(), "deleted")
		return incidents == 1 && errors.Is(err, core.ErrNotFound)
	}
}

func createAuditEntry(origin *site) func(*site) bool {
	ctx := core.WithActor(origin.t.Context(), "auditor")
	must(origin.t, errors.Join(origin.Put(ctx, job("audited", core.Manual(), "")), origin.Delete(ctx, "audited")))
	<-time.After(time.Minute) // the entries move from the job's state to the log
	return func(s *site) bool {
		entries := 0
		for _, err := range s.Audit(s.t.Context(), admintype.AuditQuery{By: "auditor"}) {
			must(s.t, err)
			entries++
		}
		return entries == 2
	}
}

func createCalendar(origin *site) func(*site) bool {
	_, err := origin.PutCalendar(origin.t.Context(), core.Calendar{Name: "holidays", Days: []core.DayOff{{Day: 11316}}})
	must(origin.t, err)
	return func(s *site) bool {
		calendars, err := s.Calendars(s.t.Context())
		must(s.t, err)
		return len(calendars) == 1 && len(calendars[0].Days) == 1
	}
}

func createDeclaration(origin *site) func(*site) bool {
	jobs := []core.Job{job("declared", core.Manual(), ""), job("withdrawn", core.Manual(), "")}
	_, err := origin.Sync(origin.t.Context(), "set", jobs, nil)
	must(origin.t, err)
	return func(s *site) bool {
		recs, err := s.store.List(s.t.Context(), core.ListQuery{Prefix: "sync/", Limit: 1})
		must(s.t, err)
		result, err := s.Sync(s.t.Context(), "set", jobs[:1], nil)
		must(s.t, err)
		return len(recs) == 1 && slices.Equal(result.Removed, []string{"withdrawn"})
	}
}

func createRateWindow(origin *site) func(*site) bool {
	limited := job("limited", core.Manual(), "")
	limited.Group, limited.GroupRate = "daily", core.Rate{Starts: 1, Per: 24 * time.Hour}
	origin.put(limited)
	origin.runOnce("limited")
	return func(s *site) bool {
		before := len(s.ran("limited"))
		_, err := s.RunNow(s.t.Context(), "limited")
		must(s.t, err)
		<-time.After(time.Minute)
		return len(s.ran("limited")) == before
	}
}

// createLock holds a lock for the first four minutes. A migration waits for it, and a restore frees it.
func createLock(origin *site) func(*site) bool {
	ctx := origin.t.Context()
	first, err := origin.TryLock(ctx, "lock")
	must(origin.t, err)
	time.AfterFunc(4*time.Minute, func() {
		if err := first.Unlock(ctx); err != nil {
			origin.t.Error(err)
		}
	})
	return func(s *site) bool {
		stored := s.record("lock/lock").Version != 0 || tokenFloor(s) >= first.Token()
		next, err := s.TryLock(ctx, "lock")
		must(s.t, err)
		must(s.t, next.Unlock(ctx))
		return stored && next.Token() > first.Token()
	}
}

// tokenFloor returns the highest token of the locks that a site has deleted.
func tokenFloor(s *site) uint64 {
	var floor struct {
		Token uint64 `json:"t"`
	}
	if rec := s.record("lock/"); rec.Version != 0 {
		must(s.t, json.Unmarshal(rec.State, &floor))
	}
	return floor.Token
}

func createQueue(origin *site) func(*site) bool {
	_, err := origin.Enqueue(origin.t.Context(), core.Task{Handler: "work", Queue: "unserved"})
	must(origin.t, err)
	want := origin.record("queue/unserved")
	return func(s *site) bool {
		got := s.record(want.Key)
		return got.Version != 0 && bytes.Equal(got.State, want.State)
	}
}

// opaque creates records that core moves without reading them.
func opaque(keys ...string) func(*site) func(*site) bool {
	const content = "opaque"
	return func(origin *site) func(*site) bool {
		for _, key := range keys {
			op := core.Op{Old: core.Record{Key: key}, New: core.Record{Spec: []byte(content), State: []byte(content)}}
			_, err := origin.store.Apply(origin.t.Context(), []core.Op{op})
			must(origin.t, err)
		}
		return func(s *site) bool {
			return !slices.ContainsFunc(keys, func(key string) bool {
				rec := s.record(key)
				return string(rec.Spec) != content || string(rec.State) != content
			})
		}
	}
}

func createMaintenance(origin *site) func(*site) bool {
	ctx := origin.t.Context()
	retired := newSiteBehind(origin.t, origin.store, origin.store, core.Options{Name: "retired", Queues: []string{"held"}}).start()
	must(origin.t, errors.Join(origin.Hold(ctx, admintype.Hold{Queue: "held", Reason: "upgrade"}), origin.Cordon(ctx, "retired", "")))
	retired.stop()
	return func(s *site) bool {
		m, err := s.Maintenance(ctx)
		must(s.t, err)
		return len(m.Holds) == 1 && len(m.Cordons) == 1
	}
}

func createOverrides(origin *site) func(*site) bool {
	ctx := origin.t.Context()
	for _, o := range []core.Override{{Group: "tenant", Limit: 2, Hold: true}, {Queue: "mail", Rate: core.Rate{Starts: 5, Per: time.Second}}} {
		_, err := origin.SetOverride(ctx, o)
		must(origin.t, err)
	}
	return func(s *site) bool {
		m, err := s.Maintenance(ctx)
		must(s.t, err)
		return len(m.Overrides) == 3
	}
}

func createToken(origin *site) func(*site) bool {
	secret, err := origin.CreateToken(origin.t.Context(), admintype.Token{Name: "deploy", Role: admintype.RoleAdmin})
	must(origin.t, err)
	return func(s *site) bool {
		_, err := s.Authenticate(s.t.Context(), secret)
		return err == nil
	}
}

// createSession ignores the nameless session that a pod stores when it declares an unknown session dead.
func createSession(origin *site) func(*site) bool {
	id := origin.Session()
	return func(s *site) bool {
		sessions, err := s.store.Sessions(s.t.Context())
		must(s.t, err)
		return slices.ContainsFunc(sessions, func(session core.Session) bool { return session.ID == id && session.Pod != "" })
	}
}

// createMetadata marks the metadata record with a field that no version knows.
func createMetadata(origin *site) func(*site) bool {
	const mark = `"marked":true,`
	rec := origin.record("belfry")
	op := core.Op{Old: rec, New: core.Record{State: slices.Concat(rec.State[:1], []byte(mark), rec.State[1:])}}
	_, err := origin.store.Apply(origin.t.Context(), []core.Op{op})
	must(origin.t, err)
	return func(s *site) bool { return bytes.Contains(s.record("belfry").State, []byte(mark)) }
}
