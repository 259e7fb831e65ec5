package core_test

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

func TestJobStatusSurvivesJSON(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Minute), Timeout: time.Hour, MaxRuns: 9})
		time.Sleep(150 * time.Second)
		_, err := c.Client().Skip(core.WithActor(t.Context(), "test"), "job", "maintenance", time.Time{})
		c.Must(err)
		want := c.Job("job")
		want.Defined = time.Time{} // not part of the JSON
		want.AwaitsMigration = true
		text, err := json.Marshal(want)
		c.Must(err)
		var got core.JobStatus
		c.Must(json.Unmarshal(text, &got))
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got  %+v\nwant %+v", got, want)
		}
	})
}
