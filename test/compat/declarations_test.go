package compat_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// declare starts a pod whose jobs file has one job. A pod declares its jobs before it opens a session,
// so they are stored when it is listed.
func (x *scenario) declare(bin, pod, job string, flags ...string) *proctest.Pod {
	x.t.Helper()
	file := filepath.Join(x.dir, pod+".yaml")
	write(x.t, file, fmt.Sprintf("name: billing\njobs: [{id: %s, schedule: manual, handler: log}]\n", job))
	return startServing(x.t, bin, x.s, pod, append(flags, "--jobs-file", file, "--prune")...)
}

func (x *scenario) expectOnly(bin, job, when string) {
	x.t.Helper()
	var ids []any
	for _, j := range list(x.t, bin, x.s, "job list") {
		ids = append(ids, j["id"])
	}
	if !slices.Equal(ids, []any{job}) {
		x.t.Fatalf("%s, the jobs are %v, want only %s", when, ids, job)
	}
}

// testMixedDeclarations checks that both versions share the order of a job set's declarations.
// Otherwise, a pod that restarts during a rolling deploy would bring back outdated jobs.
func testMixedDeclarations(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	x.declare(released, "first", "one")
	x.declare(released, "second", "two")
	x.expectOnly(current, "two", "after two declarations of the release")

	// The application's version is part of a declaration, so this scheduler uses the release's.
	s, err := core.New(x.open(), &core.Options{Version: x.field(released, "version", "version").(string)})
	x.check(err)
	set := x.field(released, "job get two", "source").(map[string]any)["name"].(string)
	result, err := s.Sync(t.Context(), set, []core.Job{{ID: "one", Schedule: core.Manual(), Handler: "log"}}, nil)
	if err != nil || !result.Superseded {
		t.Errorf("the current version does not recognize the release's first declaration: %+v, %v", result, err)
	}
	x.expectOnly(current, "two", "after the current version has repeated the first declaration")

	x.declare(current, "third", "three")
	x.expectOnly(current, "three", "after a new declaration of the current version")
	x.declare(released, "restarted", "two")
	x.expectOnly(current, "three", "after the release has repeated the second declaration")
}
