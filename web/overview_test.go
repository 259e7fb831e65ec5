package web

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/clusterwatch"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestPausedJobHasNotRecovered(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.put(hourly("broken", "bad"))
		b.read("POST", "/api/v1/jobs/broken/runs", "")
		time.Sleep(2 * time.Second)
		b.want(http.StatusOK, `"failing":1`, "GET", "overview", "")
		if err := b.s.Pause(t.Context(), "broken", "", time.Time{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		b.want(http.StatusOK, `"recovered_count":0`, "GET", "overview", "")
	})
}

func TestHeavy_RecoveredCountIsALowerBoundOnceTheIncidentLogIsCut(t *testing.T) {
	t.Parallel()
	for others, want := range map[int]recovered{incidentLogSize - 2: {Count: 2}, incidentLogSize - 1: {Count: 1, AtLeast: true}} {
		bubble.Test(t, func(t *testing.T) {
			b := newFixture(t, Options{})
			for _, handler := range []string{"bad", "bad", "work"} {
				b.put(hourly("flaky", handler))
				b.read("POST", "/api/v1/jobs/flaky/runs", "")
				time.Sleep(2 * time.Second)
			}
			b.addTaskIncidents(others)

			cache := newSnapshotCache(clusterwatch.NewReader(admin.New(b.s), nil))
			for range 2 { // the second snapshot builds on the first
				x, err := cache.get(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				got := x.recovered()
				if len(got) != 1 || got[0].Count != want.Count || got[0].AtLeast != want.AtLeast {
					t.Errorf("with %d other incidents: %+v", others, got)
				}
				time.Sleep(2 * time.Second)
			}
		})
	}
}

// addTaskIncidents lets a task fail, and copies its incident until there are n.
func (b *fixture) addTaskIncidents(n int) {
	b.t.Helper()
	_, err := b.s.Enqueue(b.t.Context(), core.Task{Handler: "slow", Timeout: time.Second, Retry: core.Retry{Max: -1}})
	if err != nil {
		b.t.Fatal(err)
	}
	<-time.After(3 * time.Second)
	newest, err := b.store.Log(b.t.Context(), core.LogQuery{Limit: 1})
	if err != nil {
		b.t.Fatal(err)
	}
	entries := make([]core.Entry, n-1)
	for i := range entries {
		entries[i] = core.Entry{Slot: i % core.MaxEntries, Time: newest[0].Time.Add(time.Duration(i+1) * time.Microsecond), Data: newest[0].Data, Incident: true}
	}
	record := core.Record{Key: newest[0].Key + "-copy"}
	for history := range slices.Chunk(entries, core.MaxEntries) {
		applied, err := b.store.Apply(b.t.Context(), []core.Op{{Old: record, New: core.Record{Key: record.Key, State: []byte("{}")}, History: history}})
		if err != nil || applied.Results[0].Err != nil {
			b.t.Fatal(applied, err)
		}
		record.Version = applied.Results[0].Version
	}
}
