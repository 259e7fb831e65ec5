package jobcmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/jobfile"
)

// parseDeclarations parses the value of --params.
func parseDeclarations(c *cli.Context) ([]core.Param, error) {
	if c.String("params") == "" {
		return nil, nil
	}
	params, err := jobfile.ParseParams("--params", c.String("params"))
	if err != nil {
		return nil, cmdutil.Usagef("%w", err)
	}
	return params, nil
}

// parseValues parses the values of --param.
func parseValues(c *cli.Context) (map[string]string, error) {
	values := map[string]string{}
	for _, text := range c.StringSlice("param") {
		name, value, ok := strings.Cut(text, "=")
		if !ok {
			return nil, cmdutil.Usagef("--param: %q has no value; write NAME=VALUE", text)
		}
		if _, repeated := values[name]; repeated {
			return nil, cmdutil.Usagef("--param: %q is set twice; keep one value, or run the command once for each", name)
		}
		values[name] = value
	}
	return values, nil
}

// usageRows writes what a user must know to run the job.
func usageRows(w io.Writer, job *core.Job) {
	if text := strings.TrimSpace(job.Description); text != "" {
		output.TextRows(w, "description", text)
	}
	if job.Runbook != "" {
		output.Row(w, "runbook", job.Runbook)
	}
	for _, p := range job.Params {
		text := p.Name + ": " + p.Allowed()
		if jobfield.RestrictsParam(cmp.Or(job.Handler, job.ID), p.Type, p.Pattern) {
			text = p.Name + ": " + jobfield.RestrictedText
		}
		switch {
		case p.Default != "":
			text += fmt.Sprintf(" (default %q)", p.Default)
		case p.Required:
			text += " (required)"
		}
		output.TextRows(w, "parameter", strings.TrimSpace(text+"\n  "+p.Help))
	}
}
