package transfer_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestHeavy_ParametersMove checks a job's declarations, the values in its history and those of a waiting retry.
func TestHeavy_ParametersMove(t *testing.T) {
	t.Parallel()
	for _, op := range operations() {
		t.Run(op.column+" "+op.name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				origin := newSite(t, core.Options{}).start()
				other := newSite(t, core.Options{Standby: true}).start()
				defer time.Sleep(slowRun) // a slow handler ignores its context
				defer origin.stop()
				defer other.stop()

				const delay = 10 * time.Minute
				values := core.NewParamValues(map[string]string{"who": `"<a> & ${b}"`})
				done, retried := job("done", core.Manual(), ""), job("retried", core.Manual(), "fail")
				retried.Retry = core.Retry{Max: 1, Delay: delay}
				for _, j := range []*core.Job{&done, &retried} {
					j.Params = []core.Param{{Name: "who", Help: "A name", Pattern: ".+", Required: true}}
					j.Description, j.Runbook = "Text", "https://example.com/"
					origin.put(*j)
					_, err := origin.RunWithParams(t.Context(), j.ID, values.Map())
					must(t, err)
				}
				// A running job gives the migration enough writes to be interrupted.
				origin.put(job("active", core.AfterCompletion(time.Hour), "slow"))
				time.Sleep(15 * time.Second)

				final := op.run(origin, other)
				if got := final.job(done.ID); !reflect.DeepEqual(got.Job, done) || got.Recent[0].Params != values {
					t.Errorf("the job is %+v with the history %+v", got.Job, got.Recent)
				}
				time.Sleep(delay + delay/5)
				runs := final.ran(retried.ID)
				if n := len(runs); n == 0 || runs[n-1].Attempt != 2 || runs[n-1].Params != values {
					t.Errorf("the handler has received %#v", runs)
				}
			})
		})
	}
}
