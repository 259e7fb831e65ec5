package doctorcmd

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/cli/internal/calendarcmd"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/jobtext"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/internal/daysoff"
)

// checkCalendars reports calendars that are in use but have no future dates. Their jobs will fire
// on the next holiday.
func (d *diagnosis) checkCalendars(ctx context.Context, s client.Client) error {
	all, today, err := calendarcmd.ReadAll(ctx, s)
	if err != nil {
		return err
	}
	for i := range all {
		name := all[i].Name
		if daysoff.Since(all[i].Days, today).Next == nil && d.calendarUses[name] > 0 {
			d.add(notice, "calendars", fmt.Sprintf("calendar %s has no future dates, but %s it", name, jobtext.JobsUse(d.calendarUses[name])), "add the dates for the coming years with belfry calendar put "+output.ShellWord(name)+" FILE")
		}
	}
	return nil
}
