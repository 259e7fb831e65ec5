package health

import (
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/jobtype"
)

func TestCycleOfJoins(t *testing.T) {
	t.Parallel()
	join := func(id, requires, next string) core.JobStatus {
		return core.JobStatus{
			ID: id, Requires: []string{requires}, OnSuccess: []string{next},
			Join: &jobtype.JoinStatus{Missing: []string{requires}},
		}
	}
	const outside = 3
	for name, c := range map[string]struct {
		change  func(*admin.Survey)
		blocked bool
	}{
		"idle":                  {func(*admin.Survey) {}, true},
		"extra link inside":     {func(v *admin.Survey) { v.Jobs[0].OnEnd = []string{"b"} }, true},
		"link from outside":     {func(v *admin.Survey) { v.Jobs[outside].OnFailure = []string{"c"} }, false},
		"running":               {func(v *admin.Survey) { v.Jobs[2].Pending = []core.RunStatus{{State: core.RunStarted}} }, false},
		"delivering":            {func(v *admin.Survey) { v.Jobs[2].Downstream = &jobtype.DownstreamBacklog{} }, false},
		"waits for another job": {func(v *admin.Survey) { v.Jobs[2].Join.Missing = []string{"other"} }, false},
		"large store":           {func(v *admin.Survey) { v.Census = &admin.Census{} }, false},
		"limited scope":         {func(v *admin.Survey) { v.Scoped = true }, false},
		"migration":             {func(v *admin.Survey) { v.Migration = &admintype.Migration{} }, false},
		"unreadable job":        {func(v *admin.Survey) { v.Jobs[outside].Problem = "corrupt" }, false},
		"required job outside": {func(v *admin.Survey) {
			v.Jobs[1].Requires = []string{"c", "other"}
			v.Jobs[outside].OnSuccess = []string{"b"}
		}, true},
	} {
		survey := &admin.Survey{Jobs: []core.JobStatus{join("a", "b", "c"), join("b", "c", "a"), join("c", "a", "b"), {ID: "other"}}}
		c.change(survey)
		required, err := ReadRequiredJobs(t.Context(), &fakeReader{}, survey.Jobs, 0)
		if err != nil {
			t.Fatal(err)
		}
		judge := Judge{Now: joinNow(), Required: required, Starters: FindJoinStarters(survey, required)}
		if w := judge.Join(&survey.Jobs[0]); w.Blocked != c.blocked {
			t.Errorf("%s: got %+v", name, w)
		}
	}
}
