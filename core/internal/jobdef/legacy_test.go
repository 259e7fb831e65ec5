package jobdef

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/storetype"
)

func TestNewerTimingIsHiddenAndRestored(t *testing.T) {
	off, err := schedule.ParseExcludedDates([]string{"2026-12-25"})
	if err != nil {
		t.Fatal(err)
	}
	for _, job := range []Job{
		{ID: "union", Schedule: schedule.Union(schedule.Every(time.Hour), schedule.Cron("H 9 * * *", "Asia/Seoul")).Excluding(off)},
		{ID: "interval", Handler: "poll", Schedule: schedule.AfterCompletion(time.Minute)},
		{ID: "join", Schedule: schedule.Manual(), Requires: []string{"a", "b"}, RequiresWithin: time.Hour},
	} {
		b, err := EncodeSpec(NewSpec(job, 1))
		var stored specJSON
		if err != nil || json.Unmarshal(b, &stored) != nil {
			t.Fatalf("%s: %v", b, err)
		}
		if _, err := schedule.ParseExcludedDates(stored.ExcludedDates); err == nil {
			t.Errorf("version 0.3.0 can decode %s", b)
		}
		if stored.Handler != newerHandler || stored.Schedule.IsUnion() || stored.Schedule.CompletionInterval() != 0 {
			t.Errorf("version 0.1.0 would run or fail to list %s", b)
		}
		if got, err := DecodeSpec(b); err != nil || !got.Equal(&job) {
			t.Errorf("%s: decoded %+v, %v", b, got, err)
		}
		if got := SalvageSpec(&storetype.Record{Spec: b}, 1).Schedule; len(job.Requires) == 0 && got.String() != job.Schedule.String() {
			t.Errorf("%s: salvaged the schedule %s", b, got)
		}
	}
}

func TestHTTPOptionsNeedNewerPods(t *testing.T) {
	for payload, hidden := range map[string]bool{
		`{"expect_status":[204]}`: true, `{"Follow_Redirects":null}`: true, `{"body":{"expect_status":1}}`: false,
	} {
		s := NewSpec(Job{ID: "a", Handler: "http", Schedule: schedule.Manual(), Payload: Bytes([]byte(payload))}, 1)
		b, err := EncodeSpec(s)
		var v specJSON
		if err != nil || json.Unmarshal(b, &v) != nil {
			t.Fatalf("%s: %v", b, err)
		}
		if got := v.Handler == newerHandler && v.Newer.Handler == newerHandler; got != hidden {
			t.Errorf("%s: hidden from versions 0.1.0 and 0.2.0: %t", b, got)
		}
		if got, err := DecodeSpec(b); err != nil || got.Handler != "http" {
			t.Errorf("%s: decoded %+v, %v", b, got, err)
		}
	}
}
