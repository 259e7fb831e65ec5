package explain

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

func TestReasonOf(t *testing.T) {
	upstream := core.Trigger{Job: "shop:load@eu", Fire: time.Date(2020, 1, 1, 3, 0, 0, 0, time.UTC)}
	after := UpstreamReason(upstream)
	for stored, want := range map[string]Reason{
		"":                        {},
		"too old to run":          {Kind: ReasonTooOld, Text: "too old to run"},
		"after lunch: not needed": {Text: "after lunch: not needed"},
		"no success of mine":      {Text: "no success of mine"},
		after:                     {Upstream: upstream},
	} {
		if got := ReasonOf(&core.Outcome{Reason: stored}); got != want {
			t.Errorf("%q: got %+v, want %+v", stored, got, want)
		}
	}
	for text, kind := range map[string]ReasonKind{
		"paused: disk swap": ReasonOther,
		"the jobs form a cycle, which ends after 100 runs":      ReasonCycle,
		"no success of b within 1h of this run":                 ReasonJoinWindow,
		"still waiting for b after 8 later successes":           ReasonJoinOverflow,
		"the job requires a success, but the outcome is failed": ReasonNotSuccess,
	} {
		want := Reason{Kind: kind, Upstream: upstream, Text: text}
		if got := ReasonOf(&core.Outcome{Reason: after + ": " + text}); got != want {
			t.Errorf("%q: got %+v, want %+v", text, got, want)
		}
	}
}
