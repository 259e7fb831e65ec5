package cli

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

func TestRetryCommandsKeepTheOrder(t *testing.T) {
	t.Parallel()
	for command, retry := range map[string]core.Retry{
		"task retry --failed":                            {Max: -1},
		"task retry --group acme --yes":                  {Max: -1},
		"task retry --state retrying --group acme --yes": {Delay: time.Hour},
	} {
		withSite(t, func(x *site) {
			restartPod(x)
			x.inject(siteFaults{work: failAlways})
			for i, id := range []string{"c", "b", "a"} {
				x.enqueue(1, core.Task{ID: id, Group: "acme", Ordered: true, Retry: retry, Retention: time.Duration(30-i) * 24 * time.Hour})
			}
			x.wait(10 * time.Second)

			ran := make(chan string, 10)
			x.inject(siteFaults{work: func(_ context.Context, run core.Run) error {
				ran <- run.Job
				return nil
			}})
			x.run(command)
			x.wait(time.Second)
			var got []string
			for len(ran) > 0 {
				got = append(got, <-ran)
			}
			if !slices.Equal(got, []string{"work~c", "work~b", "work~a"}) {
				t.Errorf("%s ran %v", command, got)
			}
		})
	}
}
