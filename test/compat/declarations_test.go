package compat_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// testDeclarations checks that both versions share the order of a job set's declarations. Otherwise,
// a pod that restarts during a rolling deploy would bring back outdated jobs.
func testDeclarations(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	// A pod declares its jobs before it opens a session, so they are stored when it is listed.
	declare := func(bin, pod, job string) *proctest.Pod {
		file := filepath.Join(x.dir, pod+".yaml")
		write(t, file, fmt.Sprintf("name: billing\njobs: [{id: %s, schedule: manual, handler: log}]\n", job))
		return startServing(t, bin, x.s, pod, "--leader", "--jobs-file", file, "--prune")
	}
	expectOnly := func(job, when string) {
		var ids []any
		for _, j := range list(t, current, x.s, "job list") {
			ids = append(ids, j["id"])
		}
		if !slices.Equal(ids, []any{job}) {
			t.Fatalf("%s, the jobs are %v, want only %s", when, ids, job)
		}
	}
	declare(released, "first", "one")
	declare(released, "second", "two")
	expectOnly("two", "after two declarations of the release")

	// The application's version is part of a declaration, so this scheduler uses the release's.
	s, err := core.New(x.open(), &core.Options{Version: x.field(released, "version", "version").(string)})
	x.check(err)
	set := x.field(released, "job get two", "source").(map[string]any)["name"].(string)
	result, err := s.Sync(t.Context(), set, []core.Job{{ID: "one", Schedule: core.Manual(), Handler: "log"}}, nil)
	if err != nil || !result.Superseded {
		t.Errorf("the current version does not recognize the release's first declaration: %+v, %v", result, err)
	}
	expectOnly("two", "after the current version has repeated the first declaration")

	declare(current, "third", "three")
	expectOnly("three", "after a new declaration of the current version")
	declare(released, "restarted", "two")
	expectOnly("three", "after the release has repeated the second declaration")
}
