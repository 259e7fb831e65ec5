package runscmd

import (
	"cmp"
	"strings"
	"time"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// A cursor is the position of an outcome in the list of all outcomes. Outcomes are ordered by end
// time and then by trigger, which is unique.
type cursor struct {
	ended time.Time
	core.Trigger
}

func (a cursor) compare(b cursor) int {
	return cmp.Or(a.ended.Compare(b.ended), cmp.Compare(a.Job, b.Job), a.Fire.Compare(b.Fire))
}

// String returns the cursor in the format that parseCursor accepts.
func (a cursor) String() string {
	return a.ended.UTC().Format(time.RFC3339Nano) + "," + a.Trigger.String()
}

func cursorOf(o *core.Outcome) cursor { return cursor{o.Ended, o.Trigger} }

func parseCursor(text string) (cursor, error) {
	if text == "" {
		return cursor{}, nil
	}
	bad := cmdutil.Usagef("--before: %q is not a valid cursor; copy it from the last line of the previous output", text)
	when, what, ok := strings.Cut(text, ",")
	ended, err := time.Parse(time.RFC3339Nano, when)
	if !ok || err != nil {
		return cursor{}, bad
	}
	trigger, ok := explain.ParseTrigger(what)
	if !ok {
		return cursor{}, bad
	}
	return cursor{ended, trigger}, nil
}
