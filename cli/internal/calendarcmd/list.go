package calendarcmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/jobtext"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/daysoff"
	"github.com/belfry-io/belfry/internal/health"
)

func listCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "list",
		Usage: "list the calendars, showing their upcoming dates and how many jobs use each calendar",
		Description: `With more than 10,000 jobs, the numbers of jobs come from a background census. A note on standard
error then says how old they are.`,
		Flags: cmdutil.WithGlobalFlags(
			&cli.BoolFlag{Name: "all", Usage: "count the jobs by reading every job, even if there are more than 10,000"},
		),
		Action: env.ClientAction(func(ctx context.Context, c *cli.Context, s client.Client) error {
			all, today, err := ReadAll(ctx, s)
			if err != nil {
				return err
			}
			users, census, err := listUsers(ctx, env, c, s)
			if err != nil {
				return err
			}
			lines := []calendarLine{}
			for i := range all {
				lines = append(lines, lineOf(&all[i], today, users[all[i].Name]))
				lines[i].Census = census
			}
			return env.Print(c, lines, func(w io.Writer) {
				output.Row(w, "NAME", "JOBS", "NEXT", "DAYS")
				for _, l := range lines {
					next := ""
					if l.Next != nil {
						next = jobtext.DayOff(l.Next)
					}
					output.Row(w, l.Name, l.Jobs, next, l.left)
				}
			})
		}),
	}
}

// maxCensusCalendars is the size limit of [admin.Census.Calendars].
const maxCensusCalendars = 50

// listUsers returns the number of jobs that use each calendar. If the numbers come from the census,
// it also returns the census and prints a note.
func listUsers(ctx context.Context, env *cmdutil.Env, c *cli.Context, s client.Client) (map[string]int, *admin.Census, error) {
	if c.Bool("all") {
		users, err := calendarUsers(ctx, s)
		return users, nil, err
	}
	v, err := s.Survey(ctx, admin.SurveyQuery{})
	if err != nil {
		return nil, nil, err
	}
	if v.Census == nil {
		users := map[string]int{}
		for i := range v.Jobs {
			CountUses(users, &v.Jobs[i].Job)
		}
		return users, nil, nil
	}
	note := health.CensusAge(v.Census, v.Now)
	if len(v.Census.Calendars) >= maxCensusCalendars {
		note += fmt.Sprintf("; only %d calendars are counted, and the others show 0 jobs", maxCensusCalendars)
	}
	env.PrintError([]string{"calendar", "list"}, errors.New("the numbers of jobs are estimates: "+note+"; add --all for exact numbers"))
	return v.Census.Calendars, v.Census, nil
}

// A calendarLine is one row of "belfry calendar list".
type calendarLine struct {
	Name string       `json:"name"`
	Days int          `json:"days"` // number of distinct dates that remain
	Next *core.DayOff `json:"next,omitempty"`
	Last core.Day     `json:"last,omitzero"`
	Jobs int          `json:"jobs"` // number of jobs that use the calendar

	Census *admin.Census `json:"census,omitempty"` // set if Jobs is an estimate from the census

	left daysoff.Ahead // summary of the remaining dates, for the table
}

func lineOf(c *core.Calendar, today core.Day, jobs int) calendarLine {
	left := daysoff.Since(c.Days, today)
	return calendarLine{Name: c.Name, Days: left.Days, Next: left.Next, Last: left.Last, Jobs: jobs, left: left}
}
