package benchcmd

import (
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
)

// listParser parses flags that take comma-separated lists. It keeps the first error.
type listParser struct {
	c   *cli.Context
	err error
}

// list returns the values of a flag. The argument what describes a valid value for the error message.
func (l *listParser) list[V any](flag, what string, parse func(string) (V, error)) []V {
	var all []V
	for _, text := range cmdutil.ParseList(l.c.String(flag)) {
		v, err := parse(text)
		if err != nil && l.err == nil {
			l.err = cmdutil.Usagef("--%s: %q is not a valid value; use %s, and separate multiple values with commas", flag, text, what)
		}
		all = append(all, v)
	}
	return all
}

// parsePayload parses a number of bytes, such as "200" or "4KiB".
func parsePayload(text string) (int, error) {
	if text == "" {
		return 0, nil
	}
	number, unit := text, 1
	for _, u := range []struct {
		name string
		size int
	}{{"KiB", 1 << 10}, {"MiB", 1 << 20}, {"kB", 1000}, {"MB", 1000 * 1000}, {"B", 1}} {
		if n, ok := strings.CutSuffix(text, u.name); ok {
			number, unit = n, u.size
			break
		}
	}
	n, err := strconv.ParseUint(strings.TrimSpace(number), 10, 31)
	if err != nil {
		return 0, cmdutil.Usagef("--payload: %q is not a size; use a value such as 200 or 4KiB", text)
	}
	return int(n) * unit, nil
}
