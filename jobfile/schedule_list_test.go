package jobfile

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

func TestScheduleList(t *testing.T) {
	want := core.Union(core.Cron("0 9,17 * * *", "Europe/Paris"), core.Every(time.Hour))
	for name, text := range map[string]string{
		"block.yaml":  "id: a\nschedule:\n  - cron 0 9,17 * * * Europe/Paris\n  - every 1h\n",
		"flow.yaml":   "id: a\nschedule: ['cron 0 9,17 * * * Europe/Paris', every 1h, every 60m]\n",
		"text.yaml":   "id: a\nschedule: cron 0 9,17 * * * Europe/Paris; every 1h\n",
		"anchor.yaml": "x-hourly: &hourly every 1h\njobs:\n- {id: a, schedule: ['cron 0 9,17 * * * Europe/Paris', *hourly]}\n",
		"list.json":   `{"id": "a", "schedule": ["cron 0 9,17 * * * Europe/Paris", "every 1h"]}`,
	} {
		if got := decode(t, name, text)[0].Schedule; got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestTimingErrors(t *testing.T) {
	for fields, want := range map[string]string{
		"schedule: []": `f.yaml:2: job a: schedule: the list is empty`,
		"schedule:\n- every 1h\n- cron 61 * * * * UTC":             `f.yaml:4: job a: schedule: cron field 1`,
		"schedule:\n- every 1h\n- 5":                               `f.yaml:4: job a: schedule: the value cannot be 5 (a number)`,
		"schedule:\n- every 1h\n-":                                 `f.yaml:4: job a: schedule: the value cannot be null`,
		"schedule:\n- every 1h\n- [every 2h]":                      `f.yaml:4: job a: schedule: the value cannot be a list`,
		"schedule: [cron 0 9,13,17 * * * UTC, every 1h]":           `f.yaml:2: job a: schedule: a comma has split the schedule`,
		"schedule: [every 1h, manual]":                             `f.yaml:2: job a: schedule: "manual" cannot be combined`,
		"schedule: [every 1h, every 5m after completion]":          `f.yaml:2: job a: schedule: "after completion" cannot be combined`,
		"schedule: every 5m after completion\noverlap: queue":      `f.yaml:3: job a: overlap: queue cannot be combined`,
		"schedule: every 1h\nrequires: [b]":                        `f.yaml:3: job a: requires: a job with this field starts when`,
		"schedule: manual\nrequires_within: 1h":                    `f.yaml:3: job a: requires_within: a time window is set`,
		"requires: [b]\nrequires_within: soon":                     `f.yaml:3: job a: requires_within: `,
		"requires: [b]\nschedule:\n- every 1h\n- every other week": `f.yaml:5: job a: schedule: `,
	} {
		_, err := Read("f.yaml", strings.NewReader("id: a\n"+fields+"\n"))
		if err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%q: got %v, want only %s", fields, err, want)
		}
	}
}

func TestJoinDefaultsToManual(t *testing.T) {
	want := []core.Job{{ID: "a", Schedule: core.Manual(), Requires: []string{"b", "c"}, RequiresWithin: 6 * time.Hour}}
	for _, text := range []string{"id: a\nrequires: [b, c]\nrequires_within: 6h\n", "id: a\nschedule: manual\nrequires: b, c\nrequires_within: 6h\n"} {
		if got := decode(t, "f.yaml", text); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v", text, got)
		}
	}
}

func TestTimingRoundTripAndDiff(t *testing.T) {
	join := core.Job{ID: "join", Schedule: core.Manual(), Requires: []string{"union", "poll"}, RequiresWithin: time.Hour}
	roundTrip(t, []core.Job{
		{ID: "union", Schedule: core.Union(core.Cron("H 9,17 * * MON#2", "Asia/Seoul"), core.Every(time.Hour), core.At(time.Unix(2e9, 0)))},
		{ID: "poll", Schedule: core.AfterCompletion(5 * time.Minute)},
		join,
	})
	changes, err := Diff([]core.Job{join}, []core.Job{{ID: "join", Schedule: core.Manual(), Requires: []string{"union"}}})
	if err != nil || !slices.Equal(changes[0].Fields, []string{"requires", "requires_within"}) {
		t.Errorf("got %+v, %v", changes, err)
	}
}
