package calendarcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/daysoff"
)

// New returns the "calendar" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "calendar",
		Usage: "manage calendars of dates on which jobs do not fire",
		Description: `A calendar is a named set of dates, such as public holidays or a company shutdown. A job that lists
a calendar in --days-off does not fire on those dates.

  belfry calendar put de holidays.ics
  belfry job add report --cron "0 9 * * MON-FRI" --tz Europe/Berlin --days-off de -- ./report`,
		Subcommands: []*cli.Command{
			putCommand(env), listCommand(env), getCommand(env), deleteCommand(env),
		},
	}
}

// withNotFoundHint adds a hint about "belfry calendar list" if err is [core.ErrNotFound].
func withNotFoundHint(name string, err error) error {
	if !errors.Is(err, core.ErrNotFound) {
		return err
	}
	return fmt.Errorf("calendar %q: %w; use \"belfry calendar list\" to see all calendars", name, core.ErrNotFound)
}

// ReadAll returns all calendars and the cluster's current date in UTC.
func ReadAll(ctx context.Context, s client.Client) (all []core.Calendar, today core.Day, err error) {
	now, err := s.Now(ctx)
	if err != nil {
		return nil, 0, err
	}
	all, err = s.Calendars(ctx)
	return all, core.DayOf(now.In(time.UTC).Date()), err
}

// calendarUsers reads every job, and returns the number of jobs that use each calendar.
func calendarUsers(ctx context.Context, s client.Client) (map[string]int, error) {
	users := map[string]int{}
	for job, err := range s.Jobs(ctx, core.JobQuery{SkipTasks: true}) {
		if err != nil {
			return nil, err
		}
		CountUses(users, &job.Job)
	}
	return users, nil
}

// CountUses adds one to users[name] for each calendar that job uses.
func CountUses(users map[string]int, job *core.Job) {
	for _, name := range job.DaysOff {
		users[name]++
	}
}

// dayRow writes an excluded date in the list format that "belfry calendar put" accepts.
func dayRow(w io.Writer, d core.DayOff, before ...any) {
	before = append(before, daysoff.Span(d))
	if d.Name != "" {
		before = append(before, daysoff.QuoteName(d.Name))
	}
	output.Row(w, before...)
}
