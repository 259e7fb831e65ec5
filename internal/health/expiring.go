package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/credexpiry"
)

// tokenProblems reports the tokens that expire soon.
func (c *Cluster) tokenProblems() (found []Problem) {
	check := func(t *admintype.Token, description string) {
		if t.Expires.IsZero() || !t.Revoked.IsZero() || c.Now.After(t.Expires) || !credexpiry.Soon(t.Created, t.Expires, c.Now) {
			return
		}
		if t.Name != "" {
			description = fmt.Sprintf("the token %q", t.Name)
		}
		found = append(found, Problem{
			Kind: TokenExpiring, Subject: "token", Severity: Notice, Cause: description + " " + credexpiry.Describe(t.Expires, c.Now),
			Remedy: Advise("create a replacement ", withTokenCreate(), ", switch the clients to it, and ", revokeToken(cmp.Or(t.Name, "NAME"))),
		})
	}
	check(&c.OwnToken, "the token of this command")
	for i := range c.Tokens {
		check(&c.Tokens[i], "a token")
	}
	return found
}

// calendarUses counts the jobs that use each calendar.
func (c *Cluster) calendarUses() map[string]int {
	uses := map[string]int{}
	for i := range c.Jobs {
		for _, name := range c.Jobs[i].DaysOff {
			uses[name]++
		}
	}
	if census := c.Survey.Census; census != nil {
		for name, n := range census.Calendars {
			uses[name] = max(uses[name], n)
		}
	}
	return uses
}

// calendarProblems reports calendars that are in use but have no future dates. Their jobs will fire
// on the next holiday.
func (c *Cluster) calendarProblems() (found []Problem) {
	uses, today := c.calendarUses(), core.DayOf(c.Now.UTC().Date())
	for i := range c.Calendars {
		name := c.Calendars[i].Name
		if uses[name] == 0 || slices.ContainsFunc(c.Calendars[i].Days, func(d core.DayOff) bool { return d.Through() >= today }) {
			continue
		}
		found = append(found, Problem{
			Kind: CalendarEnded, Subject: "calendars", Severity: Notice,
			Cause:  fmt.Sprintf("calendar %s has no future dates, but is used by %s", name, plural(uses[name], "job")),
			Remedy: Advise("add the dates for the coming years ", withCalendarPut(name)),
		})
	}
	return found
}
