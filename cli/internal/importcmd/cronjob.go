package importcmd

import (
	"io"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/importer"
)

func cronJobCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "cronjob",
		Usage:     "convert Kubernetes CronJobs to a job file",
		ArgsUsage: "FILE",
		Description: `FILE contains manifests in YAML or JSON. Use - for standard input. Resources other than CronJobs are
listed and skipped. The command of each CronJob's container becomes a program that belfry pods run.

  kubectl get cronjobs -o yaml | belfry import cronjob - > jobs.yaml`,
		Flags: importFlags(),
		Action: func(c *cli.Context) error {
			return convertFile(env, c, func(_ string, r io.Reader, opts importer.Options) (*importer.Result, error) {
				return importer.CronJob(r, opts)
			})
		},
	}
}
