package cmdutil

import (
	"io"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/output"
)

// OutputFormat returns the validated value of --output.
func OutputFormat(c *cli.Context) (string, error) {
	switch f := c.String(FlagOutput); f {
	case output.FormatTable, output.FormatJSON, output.FormatYAML:
		return f, nil
	default:
		return "", Usagef("--output: unknown format %q; use table, json or yaml", f)
	}
}

// Print writes v as JSON or YAML, or calls table, depending on --output.
func (env *Env) Print(c *cli.Context, v any, table func(w io.Writer)) error {
	f, err := OutputFormat(c)
	if err != nil {
		return err
	}
	if f == output.FormatTable {
		return output.WriteTable(env.Stdout, table)
	}
	data, err := output.Encode(v, f)
	if err != nil {
		return err
	}
	_, err = env.Stdout.Write(data)
	return output.WrapWriteError(err)
}

// PrintCheck is like [Env.Print] for the result of a check. It returns [ErrReported] if the check has failed.
func (env *Env) PrintCheck(c *cli.Context, v any, table func(w io.Writer), failed bool) error { //nolint:revive // failed is a result, not a mode
	if err := env.Print(c, v, table); err != nil || !failed {
		return err
	}
	return ErrReported
}
