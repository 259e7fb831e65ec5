package jobcmd

import (
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/jobsync"
	"github.com/belfry-io/belfry/cli/internal/output"
)

func checkCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "check",
		Usage:     "validate job files without a backend",
		ArgsUsage: "FILE...",
		Description: `Each FILE is a job file in YAML or JSON, or a directory of them. Use - for standard input. The command
applies the rules of belfry job import, and also fails if a required job lacks its on_success link. It
exits with code 2 if it finds an error. The output lists what cannot be checked without a cluster.

Give all files of one cluster together, so that the links between them are checked. A job or calendar
that no file defines may exist in the cluster, so it is an error only with --self-contained.

  belfry job check jobs.yaml
  belfry job check billing.yaml reports.yaml --self-contained`,
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "self-contained", Usage: "fail if a job refers to a job or calendar that the files do not define"},
			cmdutil.OutputFlag(),
		},
		Action: env.Action(runCheck),
	}
}

func runCheck(env *cmdutil.Env, c *cli.Context) error {
	if c.NArg() == 0 {
		return missingFiles()
	}
	report, err := jobsync.Check(c.Context, env, c.Args().Slice(), jobsync.CheckOptions{SelfContained: c.Bool("self-contained")})
	if err != nil {
		return err
	}
	err = env.Print(c, report, func(w io.Writer) {
		if report.Errors.Count == 0 {
			fmt.Fprintln(w, "no errors in", output.Plural(report.Jobs, "job"))
		}
		printMessages(w, "warning", report.Warnings)
		printMessages(w, "not checked", report.NotChecked)
	})
	if err != nil || report.Errors.Count == 0 {
		return err
	}
	printMessages(env.Stderr, "error", report.Errors)
	return cmdutil.Usagef("the check found %s; correct %s before the import", output.Plural(report.Errors.Count, "error"), pronoun(report.Errors.Count))
}

func printMessages(w io.Writer, label string, messages jobsync.Messages) {
	for _, text := range messages.First {
		fmt.Fprintf(w, "%s: %s\n", label, output.Cell(text))
	}
	if more := messages.Count - len(messages.First); more > 0 {
		fmt.Fprintf(w, "%s: %d more not shown\n", label, more)
	}
}
