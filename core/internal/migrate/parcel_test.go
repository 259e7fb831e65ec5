package migrate

import (
	"reflect"
	"testing"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/storetype"
)

func TestLinksOfPlainAndDisguisedJobs(t *testing.T) {
	for field, want := range map[string]jobdef.Job{
		`"group":"db"`:       {Group: "db"},
		`"every_pod":"all"`:  {EveryPod: "all"},
		`"on_success":["b"]`: {OnSuccess: []string{"b"}},
		`"on_failure":["b"]`: {OnFailure: []string{"b"}},
		`"on_end":["b"]`:     {OnEnd: []string{"b"}},
	} {
		want.ID, want.Handler = "a", "send"
		for _, stored := range []string{
			`{"rev":1,"id":"a","handler":"send","schedule":"every 1h",` + field + `}`,
			`{"rev":1,"id":"a","handler":"newer pods only","schedule":"every 1h",` + field + `,"newer":{"handler":"send"}}`,
		} {
			if got := newParcel(&storetype.Record{Key: "job/a", Spec: []byte(stored)}).links(); !reflect.DeepEqual(got, want) {
				t.Errorf("%s has the links %+v", stored, got)
			}
		}
	}
}
