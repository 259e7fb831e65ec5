package podcmd

import (
	"errors"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/notify"
)

func TestOnlyTheOutdatedRetryPolicyOfTheNotifierIsReplaced(t *testing.T) {
	t.Parallel()
	for before, want := range map[core.Retry]core.Retry{
		{Max: 5, Delay: 10 * time.Second, Cap: time.Minute}: notify.Job().Retry,
		{Max: 2}: {Max: 2},
	} {
		s, err := core.New(memory.New(), nil)
		if err != nil {
			t.Fatal(err)
		}
		job := notify.Job()
		job.Retry = before
		job.Timeout = time.Hour
		if err := errors.Join(s.Put(t.Context(), job), storeNotifyJob(t.Context(), s)); err != nil {
			t.Fatal(err)
		}
		if got, err := s.Job(t.Context(), job.ID); err != nil || got.Retry != want || got.Timeout != time.Hour {
			t.Errorf("%+v became %+v: %v", before, got.Job, err)
		}
	}
}
