package compat_test

import (
	"maps"
	"testing"

	"github.com/belfry-io/belfry/core"
)

// testUnchangedDefinitions checks that one version does not rewrite the definitions of another when it
// stores them again without a change.
func testUnchangedDefinitions(t *testing.T, first, second string) {
	x := newScenario(t, redisStore(t))
	x.importLaneJobs(first)
	x.do(first, `job add typed --every 1h --handler log --payload {"message":"a&b"}`)
	x.do(first, "job pause poll\njob pause union\njob pause typed") // any request would also write their misfires
	spaced := core.Bytes([]byte(`{"message": "a&b"}`))
	x.check(x.scheduler().Put(t.Context(), core.Job{ID: "bytes", Handler: "log", Schedule: core.Manual(), Payload: spaced}))

	ids := []string{"orders", "report", "poll", "union", "typed", "bytes"}
	before := x.versions(ids)
	x.importLaneJobs(second)
	x.do(second, `job update typed --payload {"message":"a&b"}
		job update bytes --handler log`)
	if after := x.versions(ids); !maps.Equal(before, after) {
		t.Errorf("the jobs were modified: their versions were %v, and are %v", before, after)
	}
}

// testRepeatedPut checks that the release does not rewrite the definitions of the current version.
func testRepeatedPut(t *testing.T, released, current string) {
	testUnchangedDefinitions(t, current, released)
}

// versions returns the version of each job's record, which every write changes.
func (x *scenario) versions(ids []string) map[string]uint64 {
	x.t.Helper()
	store := x.open()
	versions := map[string]uint64{}
	for _, id := range ids {
		recs, err := store.Get(x.t.Context(), core.GetQuery{Keys: []string{"job/" + id}})
		x.check(err)
		versions[id] = recs[0].Version
	}
	return versions
}
