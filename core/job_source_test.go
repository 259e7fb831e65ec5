package core_test

import (
	"errors"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/jobsource"
)

func TestPutAllRespectsTheOwner(t *testing.T) {
	t.Parallel()
	tagged := jobsource.Join("shop", "/srv/jobs/shop.yaml#")
	for _, c := range []struct {
		name, owner, source       string
		changed, paused, released bool
		refused                   bool
		wantOwner                 string
	}{
		{name: "own job", owner: "shop", source: "shop", changed: true, wantOwner: "shop"},
		{name: "own job from a directory", owner: tagged, source: "shop", changed: true, wantOwner: "shop"},
		{name: "other name", owner: "shop", source: "billing", changed: true, refused: true, wantOwner: "shop"},
		{name: "other name, same definition", owner: "shop", source: "billing", refused: true, wantOwner: "shop"},
		{name: "other path", owner: "/a.yaml", source: "/b.yaml", changed: true, refused: true, wantOwner: "/a.yaml"},
		{name: "name over a path", owner: "/a.yaml", source: "shop", changed: true, refused: true, wantOwner: "/a.yaml"},
		{name: "standard input", owner: "shop", changed: true, refused: true, wantOwner: "shop"},
		{name: "pause", owner: "shop", source: "/b.yaml", paused: true, refused: true, wantOwner: "shop"},
		{name: "export", owner: "shop", source: "/export.yaml", wantOwner: "shop"},
		{name: "file gets a name", owner: "/a.yaml", source: "shop", wantOwner: "shop"},
		{name: "released", owner: "shop", source: "billing", changed: true, released: true, wantOwner: "billing"},
		{name: "anonymous owner", owner: jobsource.Anonymous(nil), source: "shop", changed: true, wantOwner: "shop"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := client(t)
			putAll(t, s, core.PutOptions{Source: c.owner}, every("backup", time.Hour))
			if c.released {
				if err := s.MarkLeft(t.Context(), c.owner, []string{"backup"}); err != nil {
					t.Fatal(err)
				}
			}
			job, o := every("backup", time.Hour), core.PutOptions{Source: c.source}
			if c.changed {
				job.Priority = 1
			}
			if c.paused {
				o.Paused = map[string]core.Paused{"backup": {}}
			}
			for _, o.DryRun = range []bool{true, false} {
				for r, err := range s.PutAll(t.Context(), []core.Job{job}, o) {
					if err != nil || errors.Is(r.Err, core.ErrInvalid) != c.refused {
						t.Errorf("dry run %v: %v, %v", o.DryRun, r.Err, err)
					}
				}
			}
			stored, err := s.Job(t.Context(), "backup")
			if err != nil {
				t.Fatal(err)
			}
			if changed := stored.Priority == 1; stored.Source.Name != c.wantOwner || changed != (c.changed && !c.refused) || stored.Paused != nil {
				t.Errorf("the job has the source %q, the priority %d and the pause %v", stored.Source.Name, stored.Priority, stored.Paused)
			}
		})
	}
}

func TestAnOriginIsNoPartOfTheSourceName(t *testing.T) {
	t.Parallel()
	s, job := client(t), every("backup", time.Hour)
	ctx := core.WithActor(t.Context(), "ci")
	for _, origin := range []string{"/build/1/shop.yaml#", "/build/2/shop.yaml#"} {
		for r, err := range s.PutAll(ctx, []core.Job{job}, core.PutOptions{Source: jobsource.Join("shop", origin)}) {
			if err := errors.Join(err, r.Err); err != nil {
				t.Fatal(err)
			}
		}
		stored, err := s.Job(ctx, job.ID)
		if err != nil {
			t.Fatal(err)
		}
		if *stored.Source != (jobtype.Source{Name: "shop", Origin: origin}) || len(stored.Acts) != 1 {
			t.Errorf("the job has the source %+v and the audit entries %+v", stored.Source, stored.Acts)
		}
	}
	if n, err := s.Prune(ctx, jobsource.Join("shop", "/other/shop.yaml#"), []string{job.ID}); n != 0 || err != nil {
		t.Errorf("another origin has pruned %d jobs: %v", n, err)
	}
	if n, err := s.Prune(ctx, "shop", []string{job.ID}); n != 1 || err != nil {
		t.Errorf("the name has pruned %d jobs: %v", n, err)
	}
}
