package cmdutil

import (
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/internal/base/timetext"
)

// ParseTime parses the value of a time flag. An absolute time must include its time zone, and a
// relative time counts from now. An empty text yields the zero time.
func ParseTime(flag, text string, now time.Time) (time.Time, error) {
	return ParseTimeIn(flag, text, now, nil)
}

// TimeFlag returns the time in a flag, or the zero time if the flag is absent. It rejects an
// empty value.
func TimeFlag(c *cli.Context, flag string) (time.Time, error) {
	if err := RejectEmptyTime(c, flag); err != nil {
		return time.Time{}, err
	}
	return ParseTime(flag, c.String(flag), time.Now())
}

// RejectEmptyTime returns a usage error if a time flag is set but empty. An empty value is a mistake,
// such as an unset shell variable, and must not mean "never" or "now".
func RejectEmptyTime(c *cli.Context, flag string) error {
	if c.IsSet(flag) && c.String(flag) == "" {
		return Usagef("--%s is empty; give a time such as +2h, or omit the flag", flag)
	}
	return nil
}

// ParseTimeIn is like [ParseTime], but uses zone if text has no time zone.
func ParseTimeIn(flag, text string, now time.Time, zone *time.Location) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	t, err := timetext.Reader{Now: now.Truncate(time.Millisecond), Zone: zone}.Time(text)
	if err != nil {
		return time.Time{}, Usagef("--%s: %w", flag, err)
	}
	return t, nil
}

// ParseLabels parses the KEY=VALUE pairs of --label.
func ParseLabels(pairs []string) (map[string]string, error) {
	if len(pairs) == 0 {
		return nil, nil //nolint:nilnil // a nil map means no labels
	}
	labels := make(map[string]string, len(pairs))
	for _, pair := range pairs {
		k, v, ok := strings.Cut(pair, "=")
		if !ok || k == "" {
			return nil, Usagef("--label: %q is not KEY=VALUE; use a value such as team=billing", pair)
		}
		labels[k] = v
	}
	return labels, nil
}

// ParseList splits a comma-separated list, trims spaces and drops empty items.
func ParseList(text string) []string {
	var list []string
	for item := range strings.SplitSeq(text, ",") {
		if item = strings.TrimSpace(item); item != "" {
			list = append(list, item)
		}
	}
	return list
}
