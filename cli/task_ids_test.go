package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

func TestCommandsAcceptEveryTaskID(t *testing.T) {
	ids := []string{"a", "a@2026-01-02T03:04:05Z", "b@2026-01-02T03:04:05+01:00", "a b", "é", "%2F", "a/../b", "a:run:b"}
	for _, c := range "._/:@+-|=#$%&!?*'()~" {
		ids = append(ids, fmt.Sprintf("%[1]ca%[1]c", c))
	}
	fail := func(_ context.Context, run core.Run) error {
		_, err := fmt.Fprintf(run.Output(), "output of %s.", run.Job)
		return errors.Join(errors.New("no luck"), err)
	}
	withFleet(t, 1, fail, func(f *virtualFleet) {
		// forEach runs a command for every ID. JOB and ID stand for the task's job ID and its own ID.
		forEach := func(command, want string) {
			for _, id := range ids {
				fill := strings.NewReplacer("JOB", core.TaskID("work", id), "ID", id)
				args := strings.Fields(command)
				for i := range args {
					args[i] = fill.Replace(args[i])
				}
				f.runArgs(ExitOK, args, fill.Replace(want))
			}
		}
		forEach("task enqueue work --id ID --at +1h --at-most-once", "JOB")
		forEach("why JOB", "JOB@")
		forEach("job pause JOB", "JOB")
		forEach("job resume JOB", "JOB")
		forEach("task reschedule JOB --at +1s", "JOB")
		time.Sleep(3 * time.Second)
		forEach("why JOB", "output of JOB.")
		forEach("job get JOB", "JOB")
		forEach("job logs JOB", "output of JOB.")
		forEach("runs JOB", "no luck")
		forEach("task retry JOB", "JOB")
		forEach("job delete JOB", "JOB")
		forEach("task enqueue work --id ID/2 --at +1h", "JOB/2")
		forEach("task cancel JOB/2", "JOB/2")
	})
}
