package transfer_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
	"github.com/belfry-io/belfry/transfer"
)

// fillers returns the ways to bring the data of a site into another store.
func fillers() map[string]func(from *site, to core.Store) error {
	return map[string]func(*site, core.Store) error{
		"restore": func(from *site, to core.Store) error {
			_, err := transfer.Restore(from.t.Context(), to, bytes.NewReader(from.backup()), transfer.RestoreOptions{})
			return err
		},
		"migrate": func(from *site, to core.Store) error {
			_, err := transfer.Migrate(from.t.Context(), from.store, to, core.MigrateOptions{AllowUnserved: true})
			return err
		},
	}
}

// The target goes on standby, and accepts a task, before one of the command's first requests.
func TestStandbyMayBeginAtAnyMoment(t *testing.T) {
	for name, fill := range fillers() {
		for at := range int64(25) {
			t.Run(fmt.Sprint(name, " at request ", at+1), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					old, standby := newSite(t, core.Options{}), newSite(t, core.Options{Standby: true})
					old.put(job("a", core.Manual(), ""))
					var requests atomic.Int64
					var task core.Enqueued
					target := faultstore.Wrap(standby.store, faultstore.Rule{Methods: faultstore.Requests, Before: func(*faultstore.Call) {
						if requests.Add(1) != at+1 {
							return
						}
						time.Sleep(time.Millisecond) // the standby is newer than the command's move
						var err error
						if task, err = standby.Enqueue(t.Context(), core.Task{Handler: "work"}); err != nil {
							t.Error(err)
						}
					}})
					must(t, fill(old, target))
					standby.start().runOnce("a")
					if n := len(standby.ran(task.Job)); n != 1 {
						t.Errorf("the task ran %d times", n)
					}
				})
			})
		}
	}
}

func TestStandbyDoesNotRejectTokensThatMayArrive(t *testing.T) {
	for name, fill := range fillers() {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				old, standby := newSite(t, core.Options{}), newSite(t, core.Options{Standby: true}).start()
				secret := old.createToken("app")
				_, err := old.CreateToken(t.Context(), admintype.Token{Name: "staff", Role: admintype.RoleViewer, Users: []string{"ann"}})
				must(t, err)
				time.Sleep(time.Second)
				server, err := core.New(standby.store, &core.Options{Logger: slog.New(slog.DiscardHandler)})
				must(t, err)

				done := make(chan error, 1)
				time.AfterFunc(time.Second, func() { done <- fill(old, standby.store) })
				for finished := false; !finished; time.Sleep(50 * time.Millisecond) {
					finished = len(done) > 0
					mayRetry := func(err error) bool { return !finished && errors.Is(err, core.ErrMigrating) }
					if _, err := admin.New(server).Authenticate(t.Context(), secret); err != nil && !mayRetry(err) {
						t.Fatalf("the token: %v", err)
					}
					if access, err := admin.New(server).AccessOf(t.Context(), "ann", nil); len(access) == 0 && !mayRetry(err) {
						t.Fatalf("the user has no access: %v", err)
					}
				}
				must(t, <-done)

				time.Sleep(time.Second)
				if _, err := admin.New(server).Authenticate(t.Context(), admin.TokenPrefix+"wrong"); !errors.Is(err, core.ErrNotFound) {
					t.Errorf("a wrong secret: %v", err)
				}
			})
		})
	}
}
