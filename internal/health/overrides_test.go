package health_test

import (
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/health"
)

func TestOverridesAreReported(t *testing.T) {
	now, rate := time.Now(), core.Rate{Starts: 1, Per: time.Second}
	pods := []core.Pod{{Name: "a", Queues: []string{"web"}, Slots: 1, Beat: now}}
	for override, want := range map[core.Override][]health.Kind{
		{Group: "acme", Hold: true}: {health.Hold},
		{Queue: "web", Rate: rate}:  nil,
	} {
		var got []health.Kind
		for _, p := range health.NewCluster(&admin.Survey{Now: now, Pods: pods, Overrides: []core.Override{override}}).Problems() {
			got = append(got, p.Kind)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%+v: got %v, want %v", override, got, want)
		}
	}
}
