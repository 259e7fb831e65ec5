package core_test

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

func TestJobStatusSurvivesJSON(t *testing.T) {
	withPods(t, 1, nil, func(t *testing.T, c *cluster) {
		c.put(core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Minute), Timeout: time.Hour, MaxRuns: 9})
		time.Sleep(150 * time.Second)
		_, err := c.client().Skip(core.WithActor(t.Context(), "test"), "job", "maintenance", time.Time{})
		c.must(err)
		want := c.job("job")
		want.Defined = time.Time{} // not part of the JSON
		want.AwaitsMigration = true
		text, err := json.Marshal(want)
		c.must(err)
		var got core.JobStatus
		c.must(json.Unmarshal(text, &got))
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got  %+v\nwant %+v", got, want)
		}
	})
}
