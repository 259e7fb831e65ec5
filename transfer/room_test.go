package transfer_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/transfer"
)

// A sizedStore reports a fixed amount of free space, or fails to report it.
type sizedStore struct {
	core.Store

	free int64
	err  error
}

func (s sizedStore) Space(context.Context) (core.Space, error) {
	return core.Space{Used: 1 << 30, Limit: 1<<30 + s.free}, s.err
}

func TestMigrateChecksTheRoom(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := newSite(t, core.Options{}), newSite(t, core.Options{Standby: true}).start()
		payload := core.JSON(strings.Repeat("x", 100<<10))
		for i := range 20 {
			_, err := a.Enqueue(t.Context(), core.Task{Handler: "work", ID: fmt.Sprint(i), At: time.Now().Add(time.Hour), Payload: payload})
			must(t, err)
		}
		_, err := transfer.Migrate(t.Context(), a.store, sizedStore{Store: b.store, free: 1 << 20}, core.MigrateOptions{})
		wantError(t, err, core.ErrRefused, "it has 1.0 MiB free, and the jobs need about 2.9 MiB; increase its capacity")
		if m, err := a.Migration(t.Context()); m != nil || err != nil {
			t.Fatalf("a failed check has started a migration: %v", err)
		}

		errDryRun := errors.New("dry run")
		for want, target := range map[string]sizedStore{
			"[the target may fill up":    {b.store, 3 << 20, nil},
			"[the jobs may not fit into": {b.store, 0, errors.New("access denied")},
			"[]":                         {b.store, 10 << 20, nil},
		} {
			plan, err := transfer.Migrate(t.Context(), a.store, target, core.MigrateOptions{Confirm: func(*admintype.MigrationPlan) error { return errDryRun }})
			if !errors.Is(err, errDryRun) || !strings.HasPrefix(fmt.Sprint(plan.Warnings), want) {
				t.Errorf("got %v and the warnings %q, want %q", err, plan.Warnings, want)
			}
		}

		// The jobs replace their sealed copies when they move back.
		must(t, a.migrateTo(b))
		_, err = transfer.Migrate(t.Context(), b.store, sizedStore{Store: a.store, free: 1 << 20}, core.MigrateOptions{AllowUnserved: true})
		must(t, err)
	})
}

func TestRoomCheckCountsHistories(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := newSite(t, core.Options{}).start(), newSite(t, core.Options{})
		failing := job("failing", core.Every(time.Second), "fail")
		failing.Keep = 200
		a.put(failing)
		time.Sleep(200 * time.Second)
		a.stop()
		recs, err := a.store.Get(t.Context(), core.GetQuery{Keys: []string{"job/failing"}, Spec: true})
		must(t, err)
		target := sizedStore{Store: b.store, free: int64(len(recs[0].Spec) + len(recs[0].State) + 4<<10)}
		_, err = transfer.Migrate(t.Context(), a.store, target, core.MigrateOptions{AllowUnserved: true})
		wantError(t, err, core.ErrRefused, "too little space")
	})
}
