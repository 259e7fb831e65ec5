package adoptcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
)

// New returns the "adopt" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "adopt",
		Usage: "resume scheduling on all pods after the store was emptied or restored from a backup",
		Description: `Pods stop claiming runs when they detect that the store was emptied or restored from a backup. This
command accepts the store's current data and starts a new epoch. All pods resume within seconds,
without a restart. After a Redis failover or crash, the pods resume without this command.

Fire times that may have run before the rollback are recorded as skipped. Use belfry job backfill
to run them. Changes to jobs that were made after the backup are lost.

` + repeatWarning + `

If no pod reports a rollback, the command changes nothing and exits 1. Use --force if the pods are
stopped, or if they run a version of belfry that has no adopt command.

  belfry adopt
  belfry adopt --backend redis://localhost:6379/0 --force`,
		Flags:  cmdutil.WithGlobalFlags(&cli.BoolFlag{Name: "force", Usage: "resume scheduling from the store's current data, even if no pod has detected data loss"}),
		Action: env.Action(runAdopt),
	}
}

// An adoption is the output of belfry adopt.
type adoption struct {
	Epoch    string `json:"epoch"`
	Rollback string `json:"rollback,omitempty"`
}

func (a *adoption) table(w io.Writer) {
	if a.Rollback != "" {
		output.Row(w, "rollback", a.Rollback)
	}
	output.Row(w, "new epoch", a.Epoch)
	fmt.Fprintln(w, "\nThe store is adopted. The pods resume within seconds; check with belfry pods.")
	fmt.Fprintln(w, "\n"+repeatWarning)
}

// repeatWarning describes the work and the revocations that a restored store has forgotten.
const repeatWarning = `Pods repeat any work that is unfinished in the restored data, even if the work finished after the
backup was taken. This applies to runs, retries, backfills and downstream runs. A repeated backfill
or downstream run has a new BELFRY_TRIGGER and a new BELFRY_IDEMPOTENCY_KEY, so deduplicate it by
BELFRY_NOMINAL or BELFRY_AFTER. Counts, including the count for max_runs, continue from the restored
data. Tokens that were revoked after the backup are valid again, so check belfry token list.`

func runAdopt(env *cmdutil.Env, c *cli.Context) error {
	format, err := cmdutil.OutputFormat(c)
	if err != nil {
		return err
	}
	url, err := env.BackendURL(c)
	if err != nil {
		return err
	}
	if cmdutil.IsMemory(url) {
		return cmdutil.Usagef("--backend: the memory backend is private to one process, so this command cannot reach its data; use another backend")
	}
	ctx, cancel := cmdutil.WaitContext(c)
	defer cancel()
	store, err := env.OpenAsClient(ctx, url)
	if err != nil {
		return err
	}
	defer store.Close() //nolint:errcheck // no writes are pending
	adopter, ok := core.As[core.Adopter](store)
	if !ok {
		return errors.New("this backend does not support \"belfry adopt\"; restart the pods instead")
	}
	var result adoption
	if reporter, ok := core.As[core.RollbackReporter](store); ok && !c.Bool("force") {
		if result.Rollback, err = awaitRollback(ctx, reporter, min(reportDelay, c.Duration(cmdutil.FlagWait)/2)); err != nil {
			return err
		}
	}
	if result.Epoch, err = adopter.Adopt(ctx); err != nil {
		return err
	}
	if format != output.FormatTable { // the table includes the warning
		fmt.Fprintln(env.Stderr, "warning:", repeatWarning)
	}
	return env.Print(c, &result, result.table)
}

// reportDelay is how long pods may need to reconnect to a restored store and report the rollback.
const reportDelay = 3 * time.Second

// awaitRollback returns the reported rollback, or an error if none is reported within timeout.
func awaitRollback(ctx context.Context, store core.RollbackReporter, timeout time.Duration) (string, error) {
	expired := time.After(timeout)
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for {
		if problem, err := store.Rollback(ctx); problem != "" || err != nil {
			return problem, err
		}
		select {
		case <-expired:
			return "", errors.New("no pod reports that the store was rolled back, so nothing was changed; add --force if the pods are stopped")
		case <-tick.C:
		}
	}
}
