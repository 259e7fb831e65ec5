package cmdline

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// checkValue returns an error if the flag package would fail to parse a flag's value. Unlike the
// flag package's error, it describes the expected format.
func checkValue(f cli.Flag, g flagArg) error {
	written, _, _ := strings.Cut(g.tokens[0], "=")
	value := g.value()
	var err error
	var remedy string
	switch f.(type) {
	case *cli.DurationFlag:
		_, err = time.ParseDuration(value) // expandDays has rewritten any days and weeks
		remedy = "is not a duration; use a value such as 250ms, 30s, 1h30m or 7d" + unitHint(value)
	case *cli.IntFlag:
		_, err = strconv.ParseInt(value, 0, strconv.IntSize)
		remedy = "is not a whole number; use a value such as 3"
	case *cli.Uint64Flag:
		_, err = strconv.ParseUint(value, 0, 64)
		remedy = "is not a non-negative whole number; use a value such as 3"
	case *cli.Float64Flag:
		_, err = strconv.ParseFloat(value, 64)
		remedy = "is not a number; use a value such as 0.5"
	case *cli.BoolFlag:
		_, err = strconv.ParseBool(value)
		remedy = fmt.Sprintf("is not true or false; write %s without a value, or omit it", written)
	}
	if err != nil {
		return cmdutil.Usagef("%s: %q %s", written, value, remedy)
	}
	return nil
}

// unitHint suggests a valid duration for a bare number.
func unitHint(value string) string {
	if _, err := strconv.ParseFloat(value, 64); err == nil {
		return fmt.Sprintf("; for seconds, write %ss", value)
	}
	return ""
}

// expandDays rewrites a duration flag's value in hours if it has days or weeks, because the flag
// package does not know those units.
func expandDays(f cli.Flag, g flagArg) flagArg {
	if _, isDuration := f.(*cli.DurationFlag); !isDuration || !strings.ContainsAny(g.value(), "dw") {
		return g
	}
	d, ok := timetext.ParseDuration(g.value())
	if !ok {
		return g
	}
	written, _, _ := strings.Cut(g.tokens[0], "=")
	return flagArg{g.name, []string{written, timetext.Short(d)}}
}
