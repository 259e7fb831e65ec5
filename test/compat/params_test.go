package compat_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// testParameters checks that the release leaves jobs with parameters alone, but runs a job that only
// has a description.
func testParameters(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	s := x.scheduler()
	script := `[ "$BELFRY_PARAM_WHO" = 'a b' ] && sh ` + filepath.Join(x.dir, "program")
	job := core.Job{
		ID: "resend", Handler: "exec", Schedule: core.Manual(), Params: []core.Param{{Name: "who"}},
		Payload: core.JSON(map[string]any{"argv": []string{script}, "shell": true}),
	}
	limited := job
	limited.ID, limited.Group, limited.GroupRate = "limited", "mail", core.Rate{Starts: 1, Per: time.Second}
	described := x.programJob("described", core.Every(300*time.Millisecond))
	described.MaxRuns, described.Description, described.Runbook = 4, "Text", "https://example.com/"
	x.check(s.Put(t.Context(), job, limited))
	for _, id := range []string{job.ID, limited.ID, limited.ID} {
		_, err := s.RunWithParams(t.Context(), id, map[string]string{"who": "a b"})
		x.check(err)
	}
	expectUnmodified := x.watch(job.ID, limited.ID)

	startServing(t, released, x.s, "old")
	x.check(s.Put(t.Context(), described))
	x.expect(map[string]int{"described": 4})
	x.expectListed(released, job.ID)
	x.expectExportRejected(released, current)
	expectUnmodified()

	startServing(t, current, x.s, "new")
	x.expect(map[string]int{"described": 4, job.ID: 1, limited.ID: 2})
}
