package core_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

// putAll puts the jobs and returns each result in the format "id kind".
func putAll(t *testing.T, s *core.Scheduler, o core.PutOptions, jobs ...core.Job) []string {
	t.Helper()
	var got []string
	for r, err := range s.PutAll(t.Context(), jobs, o) {
		if err != nil {
			t.Fatal(err)
		}
		text := r.Job.ID + " " + []string{"same", "created", "changed", "refused"}[r.Kind]
		if r.Paused {
			text += " paused"
		}
		if r.Finished {
			text += " finished"
		}
		if (r.Err != nil) != (r.Kind == core.PutRefused) {
			t.Errorf("%s: %v", text, r.Err)
		}
		got = append(got, text)
	}
	return got
}

func client(t *testing.T) *core.Scheduler {
	t.Helper()
	s, err := core.New(memory.New(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func every(id string, d time.Duration) core.Job { return core.Job{ID: id, Schedule: core.Every(d)} }

// TestPutAllDoesWhatItsDryRunSays puts a job file into a store that already has some of its jobs,
// and compares the results with a dry run.
func TestPutAllDoesWhatItsDryRunSays(t *testing.T) {
	t.Parallel()
	s := client(t)
	newer := every("newer", time.Hour)
	newer.Revision = 7
	if err := s.Put(t.Context(), every("same", time.Hour), every("changed", time.Hour), every("rests", time.Hour), newer); err != nil {
		t.Fatal(err)
	}
	older := every("newer", time.Minute)
	older.Revision = 6
	file := []core.Job{
		every("new", time.Hour), every("same", time.Hour), every("changed", time.Minute), every("rests", time.Hour), older,
		{ID: "past", Schedule: core.At(time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC))},
		{ID: "wrong", Schedule: core.Every(time.Hour), Priority: 1000},
		every("waits", time.Hour),
	}
	o := core.PutOptions{Source: "f", DryRun: true, Paused: map[string]core.Paused{"rests": {Reason: "disk"}, "waits": {}}}
	want := []string{
		"new created", "same same", "changed changed", "rests changed paused", "newer same",
		"past created finished", "wrong refused", "waits created paused",
	}
	for _, o.DryRun = range []bool{true, false} {
		if got := putAll(t, s, o, file...); !slices.Equal(got, want) {
			t.Errorf("dry run %t:\ngot  %q\nwant %q", o.DryRun, got, want)
		}
	}
	rests, err := s.Job(t.Context(), "rests")
	if err != nil || rests.Paused == nil || rests.Paused.Reason != "disk" {
		t.Errorf("rests: %+v, %v", rests.Paused, err)
	}
	for i, text := range putAll(t, s, o, file...) { // a second put changes nothing
		if id := file[i].ID; id != "wrong" && text != id+" same" && text != id+" same finished" {
			t.Errorf("again: %s", text)
		}
	}
	if err := s.Put(t.Context(), core.Job{ID: "x", Schedule: core.At(time.Now().Add(-time.Hour))}); !errors.Is(err, core.ErrInvalid) {
		t.Errorf("Put accepted a time in the past: %v", err)
	}
}

// TestJobRemovedFromSourceFile checks that a job belongs to the file that last put it. Edits
// preserve the source, but a put from elsewhere replaces it.
func TestJobRemovedFromSourceFile(t *testing.T) {
	t.Parallel()
	s := client(t)
	var jobs []core.Job
	for i := range 5 {
		jobs = append(jobs, every(fmt.Sprint("job-", i), time.Hour))
	}
	putAll(t, s, core.PutOptions{Source: "f"}, jobs...)
	putAll(t, s, core.PutOptions{Source: "g", TakeFrom: []string{"f"}}, jobs[3])
	if err := errors.Join(
		s.Edit(t.Context(), "job-1", func(j *core.Job) error { j.Priority = 3; return nil }),
		s.Put(t.Context(), every("job-2", time.Minute)),
	); err != nil {
		t.Fatal(err)
	}
	left := func() (ids []string) {
		for job, err := range s.Jobs(t.Context(), core.JobQuery{}) {
			if err != nil {
				t.Fatal(err)
			}
			if job.Source != nil && job.Source.Name == "f" && job.ID != "job-0" {
				ids = append(ids, job.ID)
			}
		}
		return ids
	}
	want := []string{"job-1", "job-4"}
	if got := left(); !slices.Equal(got, want) {
		t.Fatalf("left %q, want %q", got, want)
	}
	if err := s.MarkLeft(t.Context(), "f", want); err != nil {
		t.Fatal(err)
	}
	if job, err := s.Job(t.Context(), "job-4"); err != nil || job.Source == nil || job.Source.Left.IsZero() || job.Next.IsZero() {
		t.Errorf("marked: %+v, %v", job.Source, err)
	}
	if n, err := s.Prune(t.Context(), "f", []string{"job-1", "job-2", "job-3", "job-4", "none"}); err != nil || n != 2 {
		t.Errorf("pruned %d, %v; want 2", n, err)
	}
	if got := left(); len(got) != 0 {
		t.Errorf("left after pruning: %q", got)
	}
}

func TestOnlyItsFileClearsTheMarkOfARemovedJob(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		ctx, s := core.WithActor(t.Context(), "operator"), c.Client() // only edits with an actor can be rolled back
		putCalendar := func(days ...core.DayOff) error {
			_, err := s.PutCalendar(ctx, core.Calendar{Name: "off", Days: days})
			return err
		}
		c.Must(putCalendar())
		job := core.Job{ID: "report", Handler: "work", Schedule: core.Every(time.Hour), DaysOff: []string{"off"}}
		putAll(t, s, core.PutOptions{Source: "f"}, job)
		c.Must(s.MarkLeft(ctx, "f", []string{"report"}))
		marked := c.Job("report").Source.Left
		wantMark := func(after string, want time.Time) {
			if got := c.Job("report").Source.Left; !got.Equal(want) || marked.IsZero() {
				t.Errorf("after %s, the job left its file at %v, want %v", after, got, want)
			}
		}

		c.Must(s.Edit(ctx, "report", func(j *core.Job) error { j.Priority = 1; return nil }))
		wantMark("an edit", marked)
		_, err := admin.New(s).Rollback(ctx, "report", "")
		c.Must(err)
		wantMark("a rollback", marked)
		c.Must(putCalendar(core.DayOff{Day: core.DayOf(time.Now().Date()) + 1}))
		wantMark("a change of its calendar", marked)
		putAll(t, s, core.PutOptions{Source: "f"}, job)
		wantMark("an import", time.Time{})
	})
}
