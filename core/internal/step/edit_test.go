package step

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

// TestPutOfLegacySchedule checks that a program can keep putting a job with a legacy schedule if
// the job is already stored with that schedule.
func TestPutOfLegacySchedule(t *testing.T) {
	lapsed := jobdef.Job{ID: "job", Schedule: jobtype.Schedule(schedule.Cron("0 12 * * ? *", "UTC"))}
	if lapsed.Validate() == nil {
		t.Fatal("it is valid")
	}
	_, ef := Apply(nil, State{}, []Event{{Type: EventPut, Job: &lapsed}}, Env{Now: 1e15})
	if ef.Err == nil || ef.Changed {
		t.Errorf("a new job: %v", ef.Err)
	}
	stored := lapsed
	stored.Schedule = jobtype.Schedule(lapsed.FireSchedule().Kept())
	st, ef := Apply(nil, State{}, []Event{{Type: EventPut, Job: &stored}}, Env{Now: 1e15})
	if ef.Err != nil || ef.Spec == nil {
		t.Fatalf("stored legacy schedule: %v", ef.Err)
	}
	_, again := Apply(ef.Spec, st, []Event{{Type: EventPut, Job: &lapsed}}, Env{Now: 2e15})
	if again.Err != nil || again.Spec != nil {
		t.Errorf("repeated put: %v, new definition %v", again.Err, again.Spec)
	}
	lapsed.Timeout = time.Hour
	if _, ef := Apply(ef.Spec, st, []Event{{Type: EventPut, Job: &lapsed}}, Env{Now: 2e15}); ef.Err != nil || ef.Spec == nil || ef.Spec.Timeout != time.Hour {
		t.Errorf("with another timeout: %v", ef.Err)
	}
	lapsed.Schedule = jobtype.Schedule(schedule.Cron("0 13 * * ? *", "UTC"))
	if _, ef := Apply(ef.Spec, st, []Event{{Type: EventPut, Job: &lapsed}}, Env{Now: 2e15}); ef.Err == nil {
		t.Error("a different legacy schedule was accepted")
	}
}
