package benchcmd

import (
	"cmp"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/bench"
	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/internal/base/textfile"
	"github.com/belfry-io/belfry/internal/benchreport"
)

func reportCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "report",
		Usage:     "show saved benchmark results",
		ArgsUsage: "FILE...",
		Description: `Shows the results in one or more files, in the same layout as belfry bench compare. Each FILE is a
report.json, or a file that another program wrote in the same format. Use - for standard input.
Results from different machines are not comparable, and the report warns about them.

  belfry bench report bin/bench/report.json
  belfry bench report bin/bench/report.json peers.json --dir docs`,
		Flags:  []cli.Flag{briefFlag(), dirFlag(), cmdutil.OutputFlag()},
		Action: env.Action(runReport),
	}
}

func briefFlag() cli.Flag {
	return &cli.BoolFlag{Name: "brief", Usage: "print only the main results and any problems. The report.json of --dir has all results and notes"}
}

func dirFlag() cli.Flag {
	return &cli.StringFlag{Name: "dir", Usage: "write report.json and comparison.svg to `DIR`"}
}

func runReport(env *cmdutil.Env, c *cli.Context) error {
	format, err := cmdutil.OutputFormat(c)
	if err != nil {
		return err
	}
	names := c.Args().Slice()
	if len(names) == 0 {
		return cmdutil.Usagef("the FILE argument is missing; see \"%s --help\"", c.Command.HelpName)
	}
	files, err := readFigures(env, names)
	if err != nil {
		return err
	}
	return showFigures(env, c, format, files)
}

// showFigures prints the results, and writes the report files if --dir is set.
func showFigures(env *cmdutil.Env, c *cli.Context, format string, files []*figure.File) error {
	data := benchreport.Of(files...)
	if dir := c.String("dir"); dir != "" {
		if err := data.WriteFiles(dir); err != nil {
			return err
		}
	}
	switch {
	case format != output.FormatTable:
		return env.Print(c, data.File, nil)
	case c.Bool("brief"):
		return data.WriteBrief(env.Stdout)
	}
	return data.WriteText(env.Stdout)
}

// briefProgressEvery is the shortest time between two lines of brief progress in a log.
const briefProgressEvery = time.Minute

// briefProgress returns a function that shows the current benchmark. It leaves no output on a terminal.
func briefProgress(env *cmdutil.Env) func(bench.Progress) {
	var printed time.Time
	return func(x bench.Progress) {
		terminal := output.IsTerminal(env.Stderr)
		line := fmt.Sprintf("[%d of %d, %s left] %s: %s", x.Done+1, x.Total, roundSeconds(x.Left), x.Entrant, cmp.Or(x.Workload.TaskLoad, string(x.Part)))
		switch {
		case terminal && x.Figure == nil:
			fmt.Fprint(env.Stderr, line)
		case terminal:
			fmt.Fprint(env.Stderr, "\r\x1b[K")
		case x.Figure == nil && time.Since(printed) >= briefProgressEvery:
			fmt.Fprintln(env.Stderr, line)
			printed = time.Now()
		}
	}
}

// printProgress prints a line for each finished benchmark, because a comparison takes minutes.
func printProgress(env *cmdutil.Env, x bench.Progress) {
	if x.Figure == nil {
		if output.IsTerminal(env.Stderr) {
			fmt.Fprintf(env.Stderr, "\r\x1b[K[%d of %d, %s left] %s", x.Done+1, x.Total, roundSeconds(x.Left), runText(x))
		}
		return
	}
	if output.IsTerminal(env.Stderr) {
		fmt.Fprint(env.Stderr, "\r\x1b[K")
	}
	fmt.Fprintf(env.Stderr, "[%d of %d, %s left] %s: %s\n", x.Done, x.Total, roundSeconds(x.Left), runText(x), benchreport.Line(x.Figure))
}

func runText(x bench.Progress) string {
	if w := x.Workload; w.TaskLoad != "" {
		return fmt.Sprintf("%s, %s, %d tasks, repeat %d", x.Entrant, w.TaskLoad, w.Tasks, x.Repeat)
	}
	if x.Part == figure.Tasks {
		return fmt.Sprintf("%s, %d tasks, repeat %d", x.Entrant, x.Workload.Tasks, x.Repeat)
	}
	return fmt.Sprintf("%s, %s, %d jobs every %s, %s, repeat %d", x.Entrant, x.Part, x.Workload.Jobs, time.Duration(x.Workload.EverySeconds*float64(time.Second)), x.Workload.Arrival(), x.Repeat)
}

func roundSeconds(d time.Duration) string { return d.Round(time.Second).String() }

// readFigures reads benchmark result files.
func readFigures(env *cmdutil.Env, names []string) ([]*figure.File, error) {
	var files []*figure.File
	for _, name := range names {
		f, err := readFigureFile(env, name)
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
}

func readFigureFile(env *cmdutil.Env, name string) (*figure.File, error) {
	in, done, err := env.OpenInput(name)
	if err != nil {
		return nil, cmdutil.Usagef("%w", err)
	}
	defer done()
	f, err := figure.Read(textfile.Reader(in))
	if err != nil {
		return nil, &cmdutil.UsageError{Err: fmt.Errorf("%s: %w", name, err)}
	}
	return f, nil
}
