package compat_test

import (
	"encoding/json"
	"os/exec"
	"testing"

	"github.com/belfry-io/belfry/core"
)

// openProblems has a value in every field of format 1.
const openProblems = `[{
	"kind": "pod-failing", "subject": "worker", "severe": true, "cause": "all attempts fail", "remedy": "cordon the pod",
	"since": "2027-01-01T00:00:00Z", "seen": "2027-01-02T00:00:00Z", "absent": "2027-01-03T00:00:00Z",
	"queue": "mail", "handler": "send", "tasks": true, "task": "send~7", "count": 12, "pod": "worker"
}]`

// testStoredProblems returns a check that the current version reads the open problems of a release.
// A pod needs minutes to find such a problem, so a program stores it.
func testStoredProblems(commit string) check {
	return func(t *testing.T, _, _ string) {
		x := newScenario(t, redisStore(t))
		if out, err := exec.Command(buildAgainst(t, commit, "testdata/problems/main.go"), x.s.client, openProblems).CombinedOutput(); err != nil {
			t.Fatalf("store the problems: %v\n%s", err, out)
		}
		survey, err := x.scheduler().Survey(t.Context(), core.SurveyQuery{})
		x.check(err)
		read, err := json.Marshal(survey.OpenProblems)
		x.check(err)
		for _, what := range lacks("$", result{out: openProblems}.json(t), result{out: string(read)}.json(t), true) {
			t.Errorf("open problems: %s", what)
		}
	}
}
