package jobdef

import (
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

func TestRetryJitterCanBeSwitchedOff(t *testing.T) {
	spec := Spec{ID: "exact", Schedule: jobtype.Schedule(schedule.Manual())}
	spec.Retry.Jitter = -1
	if err := spec.ValidateStored(); err != nil {
		t.Error(err)
	}
	if got, want := spec.RetryAt(1, 2, 0, 0), clock.FromDuration(20*time.Second); got != want {
		t.Errorf("the second retry is due at %v, want %v", got, want)
	}
	if requested := clock.FromDuration(time.Minute); spec.RetryAt(1, 1, 0, requested) != requested {
		t.Error("a requested delay was lengthened")
	}
	if got := spec.Features(); !slices.Equal(got, []string{"no-retry-jitter"}) {
		t.Errorf("the job needs %q, which does not keep it from pods without the feature", got)
	}

	spec.Retry.Jitter = -0.5
	if spec.ValidateStored() == nil {
		t.Error("a negative fraction is accepted")
	}
}
