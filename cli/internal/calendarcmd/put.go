package calendarcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/jobtext"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/daysoff"
)

func putCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "put",
		Usage:     "create or replace a calendar from a file",
		ArgsUsage: "NAME FILE",
		Description: `FILE is an iCalendar file (.ics), a CSV table or a plain list of dates. Use - for standard input.
Only events that cover whole days are used, and entries that are marked as observances or working
days are left out. Recurring events are expanded for ten years. The new dates apply immediately to
the jobs that use the calendar.

  belfry calendar put de holidays.ics --dry-run
  belfry calendar put de holidays.ics
  belfry calendar put us google.ics --exclude "Columbus Day"
  echo "2026-12-24..2026-12-31 shutdown" | belfry calendar put firm -`,
		Flags: cmdutil.WithGlobalFlags(
			&cli.BoolFlag{Name: "dry-run", Usage: "show what would change, without storing the calendar"},
			&cli.StringSliceFlag{Name: "include", Usage: "use only the calendar entries that contain `TEXT`. To search only the entry names, write \"name:TEXT\". This flag may be repeated"},
			&cli.StringSliceFlag{Name: "exclude", Usage: "ignore the calendar entries that contain `TEXT`. To search only the entry names, write \"name:TEXT\". This flag may be repeated"},
			&cli.StringFlag{Name: "tz", Usage: "time `ZONE` used to convert UTC event times to dates"},
			&cli.BoolFlag{Name: "allow-empty", Usage: "accept a file that has no dates, and store an empty calendar"},
		),
		Action: env.Action(runPut),
	}
}

// A calendarChange is the output of "belfry calendar put" and "belfry calendar delete".
type calendarChange struct {
	Calendar string        `json:"calendar"`
	Change   string        `json:"change"` // "created", "changed", "unchanged", "deleted"
	Jobs     int           `json:"jobs"`   // number of jobs that use the calendar
	Added    []core.DayOff `json:"added,omitempty"`
	Removed  []core.DayOff `json:"removed,omitempty"`
	Hours    int           `json:"hours,omitempty"` // number of events that were ignored because they do not cover a whole day

	Filtered int      `json:"filtered,omitempty"` // number of events or rows that the filters removed
	Warnings []string `json:"warnings,omitempty"`

	names []string // names of some of the events counted in Hours
}

func runPut(env *cmdutil.Env, c *cli.Context) error {
	name := c.Args().First()
	file, err := readDaysOff(env, c, c.Args().Get(1))
	if err != nil {
		return err
	}
	calendar := core.Calendar{Name: name, Days: file.Days}
	if err := calendar.Validate(); err != nil {
		return &cmdutil.UsageError{Err: fmt.Errorf("calendar %q: %w", name, err)}
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		all, today, err := ReadAll(ctx, s)
		if err != nil {
			return err
		}
		result := calendarChange{Calendar: name, Change: "created", Hours: file.Hours, names: file.Names, Filtered: file.Filtered, Warnings: file.Warnings}
		var old []core.DayOff
		if i := slices.IndexFunc(all, func(c core.Calendar) bool { return c.Name == name }); i >= 0 {
			result.Change, old = "changed", all[i].Days
		}
		result.Added, result.Removed = without(calendar.Days, old), without(old, calendar.Days)
		if result.Change == "changed" && len(result.Added)+len(result.Removed) == 0 {
			result.Change = "unchanged"
		}
		if c.Bool("dry-run") {
			users, err := calendarUsers(ctx, s)
			if err != nil {
				return err
			}
			result.Jobs, result.Change = users[name], "would be "+result.Change
		} else if result.Jobs, err = s.PutCalendar(ctx, calendar); err != nil {
			return err
		}
		return env.Print(c, result, func(w io.Writer) { result.write(w, daysoff.Since(calendar.Days, today), c.Bool("dry-run")) })
	})
}

// write prints a summary of the calendar, followed by any warnings.
func (a *calendarChange) write(w io.Writer, left daysoff.Ahead, dry bool) { //nolint:revive // dry mirrors --dry-run
	jobs := "no job uses it yet"
	if a.Jobs > 0 {
		jobs = jobtext.JobsUse(a.Jobs) + " it"
	}
	if dry {
		fmt.Fprintf(w, "%s %s: %s; %s\n", output.Cell(a.Calendar), a.Change, left, jobs)
		changedDays(w, "+", a.Added)
		changedDays(w, "-", a.Removed)
	} else {
		fmt.Fprintf(w, "%s has %s; %s\n", output.Cell(a.Calendar), left, jobs)
	}
	if a.Filtered > 0 {
		fmt.Fprintln(w, "the filter removed", output.Plural(a.Filtered, "event"))
	}
	for _, warning := range a.Warnings {
		fmt.Fprintln(w, "warning:", strings.NewReplacer("the exclude filter to", "--exclude", "the include filter", "--include").Replace(warning))
	}
	if a.Hours > 0 {
		verb := map[bool]string{true: "was ignored because it does", false: "were ignored because they do"}[a.Hours == 1]
		text := fmt.Sprintf("%s %s not cover a whole day", output.Plural(a.Hours, "event"), verb)
		switch list := strings.Join(a.names, ", "); {
		case list == "":
		case a.Hours > len(a.names):
			text += ", such as " + list
		default:
			text += ": " + list
		}
		fmt.Fprintln(w, output.Cell(text))
	}
}

func changedDays(w io.Writer, sign string, days []core.DayOff) {
	for _, d := range days {
		dayRow(w, d, "  "+sign)
	}
}

// without returns the entries of days that have no identical entry in others.
func without(days, others []core.DayOff) []core.DayOff {
	present := make(map[core.DayOff]bool, len(others))
	for _, d := range others {
		present[d] = true
	}
	return slices.DeleteFunc(slices.Clone(days), func(d core.DayOff) bool { return present[d] })
}

func readDaysOff(env *cmdutil.Env, c *cli.Context, name string) (*daysoff.File, error) {
	in, done, err := env.OpenInput(name)
	if err != nil {
		return nil, cmdutil.Usagef("cannot read the calendar: %w; give the path of a calendar file, or \"-\" for standard input", err)
	}
	defer done()
	file, err := daysoff.Read(c.Context, cmdutil.DisplayName(name), in, daysoff.Options{
		Now: time.Now(), Include: c.StringSlice("include"), Exclude: c.StringSlice("exclude"), Zone: c.String("tz"),
	})
	if err != nil {
		return nil, &cmdutil.UsageError{Err: err}
	}
	if len(file.Days) == 0 && !c.Bool("allow-empty") {
		return nil, cmdutil.Usagef("the calendar from %s would be empty: the input %s; to store an empty calendar, add --allow-empty", cmdutil.DisplayName(name), file.WhyEmpty())
	}
	return file, nil
}
