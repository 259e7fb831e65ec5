package web

import (
	"fmt"
	"slices"
	"testing"

	"github.com/belfry-io/belfry/internal/health"
)

func TestGroupedAlertsKeepEachRunbook(t *testing.T) {
	t.Parallel()
	failing := func(id, runbook string) health.Problem {
		return health.Problem{Kind: health.JobFailing, Subject: id, Cause: "exit status 1", Description: "about " + id, Runbook: runbook}
	}
	var got []string
	for _, a := range alertsOf([]health.Problem{failing("a", "one"), failing("b", "two"), failing("c", "one")}) {
		got = append(got, fmt.Sprintf("%v %q %s", a.Jobs, a.Description, a.Runbook))
	}
	if want := []string{`[a c] "" one`, `[b] "about b" two`}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
