package transfer_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/transfer"
)

func TestTasksArriveCompact(t *testing.T) {
	for name, move := range map[string]func(from, to *site) error{
		"migration": (*site).migrateTo,
		"restore": func(from, to *site) error {
			_, err := to.restore(from.backup(), transfer.RestoreOptions{})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				a, b := newSite(t, core.Options{}), newSite(t, core.Options{Standby: true}).start()
				task, err := a.Enqueue(t.Context(), core.Task{Handler: "work", Payload: core.Bytes([]byte("\xff\n")), At: time.Now().Add(time.Minute)})
				must(t, err)
				must(t, move(a, b))
				recs, err := b.store.Get(t.Context(), core.GetQuery{Keys: []string{"job/" + task.Job}, Spec: true})
				must(t, err)
				if rec := recs[0]; json.Valid(rec.Spec) || json.Valid(rec.State) {
					t.Errorf("the task has the definition %q and the state %q", rec.Spec, rec.State)
				}
				time.Sleep(time.Minute)
				if runs := b.ran(task.Job); len(runs) != 1 || string(runs[0].Payload.Bytes()) != "\xff\n" {
					t.Errorf("runs: %+v", runs)
				}
			})
		})
	}
}
