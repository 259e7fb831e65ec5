package jobdef

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/content"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// TestDisguisedDefinitions pins two forms of each definition: the one that version 0.6.0 writes and
// the one that this version writes. Both versions read the two forms as the same job.
func TestDisguisedDefinitions(t *testing.T) {
	off, err := schedule.ParseExcludedDates([]string{"2026-12-25"})
	if err != nil {
		t.Fatal(err)
	}
	hourly := schedule.Every(time.Hour)
	for _, c := range []struct {
		job              Job
		disguised, plain string
	}{
		{
			Job{ID: "a", DaysOff: []string{"de"}, Schedule: jobtype.Schedule(hourly.Excluding(off))},
			`{"rev":1,"off":["2026-12-25"],"id":"a","handler":"newer pods only","schedule":"every 1h","days_off":["de"],"newer":{}}`,
			`{"rev":1,"off":["2026-12-25"],"id":"a","schedule":"every 1h","days_off":["de"]}`,
		},
		{ // without "newer", a migration by version 0.6.0 would miss the group
			Job{ID: "a", Handler: "send", Schedule: jobtype.Schedule(hourly), Group: "db"},
			`{"rev":1,"id":"a","handler":"newer pods only","schedule":"every 1h","group":"db","newer":{"handler":"send"}}`,
			`{"rev":1,"id":"a","handler":"send","schedule":"every 1h","group":"db","newer":{"handler":"send"}}`,
		},
		{
			Job{ID: "a", Handler: "poll", Schedule: jobtype.Schedule(schedule.AfterCompletion(time.Minute).Excluding(off))},
			`{"rev":1,"off":["newer pods only"],"id":"a","handler":"newer pods only","schedule":"every 1s from 1970-01-01T00:00:00.777Z",` +
				`"newer":{"handler":"newer pods only","newer":{"handler":"poll, newer pods only"}},` +
				`"timing":{"schedule":"every 1m after completion","off":["2026-12-25"]}}`,
			`{"rev":1,"off":["2026-12-25"],"id":"a","handler":"poll","schedule":"every 1m after completion"}`,
		},
		{ // without "needs_off", version 0.6.0 would run the job on the excluded date
			Job{ID: "a", Handler: "send", Schedule: jobtype.Schedule(hourly.Excluding(off)), Params: []jobtype.Param{{Name: "n"}}},
			`{"rev":1,"off":["needs params"],"id":"a","handler":"newer pods only","schedule":"every 1h","params":[{"name":"n"}],` +
				`"newer":{"handler":"newer pods only","newer":{"handler":"send [needs params], newer pods only"}},` +
				`"needs":["params"],"needs_off":["2026-12-25"]}`,
			`{"rev":1,"id":"a","handler":"send [needs params]","schedule":"every 1h","params":[{"name":"n"}],` +
				`"needs":["params"],"needs_off":["2026-12-25"]}`,
		},
	} {
		if got, err := EncodeSpec(NewSpec(c.job, 1)); err != nil || string(got) != c.plain {
			t.Errorf("%v\n got %s\nwant %s", err, got, c.plain)
		}
		for _, stored := range []string{c.disguised, c.plain} {
			if got, err := DecodeSpec([]byte(stored)); err != nil || !got.Defines(&c.job) {
				t.Errorf("%s: decoded %+v, %v", stored, got, err)
			}
			if got := SalvageSpec(&storetype.Record{Spec: []byte(stored)}, 1).FireSchedule(); got.String() != c.job.FireSchedule().String() {
				t.Errorf("%s: salvaged the schedule %s", stored, got)
			}
		}
	}
}

func TestDisguiseWithoutItsHandlerIsRefused(t *testing.T) {
	lost := `{"rev":1,"id":"a","schedule":"every 1h","handler":"newer pods only"}`
	if _, err := DecodeSpec([]byte(lost)); err == nil || !strings.Contains(err.Error(), "save the job's full definition again") {
		t.Errorf("got error %v", err)
	}
}

// TestDisguisedTaskBecomesCompact converts tasks as the backups of version 0.6.0 hold them.
func TestDisguisedTaskBecomesCompact(t *testing.T) {
	const start = `{"rev":7,"passes":true,"id":"send~1","handler":"newer pods only","payload":{"to":"<ann>"},"schedule":"at 2026-01-01T00:00:00Z",`
	for stored, group := range map[string]string{
		start + `"newer":{"handler":"newer pods only","newer":{"handler":"send"}}}`:                                              "",
		start + `"group":"db","ordered":true,"newer":{"handler":"newer pods only","newer":{"handler":"send, newer pods only"}}}`: "db",
	} {
		task := NewSpec(Job{
			ID: "send~1", Handler: "send", Payload: PayloadOf(content.RawJSON([]byte(`{"to":"<ann>"}`))),
			Schedule: jobtype.Schedule(schedule.At(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))), Group: group, Ordered: group != "",
		}, 7)
		task.Expires = true
		want, _ := EncodeCompact(task)
		if got, ok := CompactOf([]byte(stored)); !ok || !bytes.Equal(got, want) {
			t.Errorf("%s: converted to %x, want %x", stored, got, want)
		}
		for _, field := range []string{`"later":1,`, `"retry":{"later":1},`} {
			if _, ok := CompactOf([]byte(strings.Replace(stored, `"newer":`, field+`"newer":`, 1))); ok {
				t.Errorf("%s: the conversion has dropped %s", stored, field)
			}
		}
	}
}
