package step

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/jobtype"
)

// Backends and other programs decode the entries of a history as an Outcome.
func TestStoredOutcomeDecodesAsAnOutcome(t *testing.T) {
	t.Parallel()
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0).UTC() }
	attempt := jobtype.Attempt{Number: 1, Kind: jobtype.Lost, Pod: "a", Session: "b", Started: at(1), Ended: at(2), Error: "c", Output: "d", Retry: at(3)}
	want := jobtype.Outcome{
		Job: "e", Fire: at(4), Through: at(5), Count: 2, Kind: jobtype.Failed, Nominal: at(6), Attempt: 3, Token: 4,
		Cause: jobtype.CauseManual, Work: jobtype.CustomWork, Pod: "f", Session: "g", Started: at(7), Ended: at(8),
		Reason: "h", Error: "i", Output: "j", Wrote: 5,
		Params: jobtype.ParamValuesOf(map[string]string{"k": "l"}), Attempts: jobtype.AttemptsOf([]jobtype.Attempt{attempt}),
	}
	for field, value := range reflect.ValueOf(want).Fields() {
		if value.IsZero() {
			t.Errorf("the test does not set %s", field.Name)
		}
	}
	var got jobtype.Outcome
	if err := json.Unmarshal(EncodeBrief(&StoredOutcome{Outcome: want}), &got); err != nil || got != want {
		t.Errorf("got %#v (%v), want %#v", got, err, want)
	}
}
