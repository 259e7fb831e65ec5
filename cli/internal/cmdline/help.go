package cmdline

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// HelpTemplate prints descriptions verbatim. The default template of urfave/cli would indent and
// wrap the examples. HelpTemplate also keeps the commands in their order, with a heading wherever the
// category changes, whereas the default template sorts the categories by name.
const HelpTemplate = `{{.HelpName}}{{if .Usage}} - {{.Usage}}{{end}}

Usage: {{if .UsageText}}{{.UsageText}}{{else}}{{.HelpName}} {{if .VisibleCommands}}COMMAND {{end}}[flags]{{if .ArgsUsage}} {{.ArgsUsage}}{{end}}{{end}}
{{if .Description}}
{{.Description}}
{{end}}{{$previous := ""}}{{range .VisibleCommands}}{{$heading := or .Category "Commands"}}{{if ne $heading $previous}}
{{$heading}}:
{{end}}{{$previous = $heading}}  {{.Name}}{{"\t"}}{{.Usage}}
{{end}}`

// ConfigureCommands sets the help template, the usage error handler and the argument count check on
// each command and its subcommands.
func ConfigureCommands(commands []*cli.Command) {
	for _, c := range commands {
		c.HideHelpCommand = true
		c.OnUsageError = func(_ *cli.Context, err error, _ bool) error { return &cmdutil.UsageError{Err: err} }
		c.CustomHelpTemplate = HelpTemplate
		if act := c.Action; act != nil && !strings.ContainsAny(c.ArgsUsage, "[.") { // commands with optional or repeated arguments check them in their action
			c.Action = func(ctx *cli.Context) error {
				if _, err := cmdutil.Arguments(ctx, strings.Fields(c.ArgsUsage)...); err != nil {
					return err
				}
				return act(ctx)
			}
		}
		ConfigureCommands(c.Subcommands)
	}
}

// AddFlagHelp appends the flags to the help template of each command that args names. Only those
// commands can print their help, and rendering the flags of all commands would slow every start.
func AddFlagHelp(commands []*cli.Command, args []string) {
	for _, c := range commands {
		if !slices.ContainsFunc(args, c.HasName) {
			continue
		}
		if len(c.Flags) > 0 {
			c.CustomHelpTemplate += "\nFlags:\n" + strings.ReplaceAll(FlagLines(c.Flags), "{{", `{{"{{"}}`)
		}
		AddFlagHelp(c.Subcommands, args)
	}
}

// FlagLines returns the help for flags, one line per flag. It omits defaults that are zero values.
func FlagLines(flags []cli.Flag) string {
	var out strings.Builder
	w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	for _, f := range flags {
		help, ok := DescribeFlag(f)
		if !ok {
			continue
		}
		if help.Default != "" {
			help.Usage += "; default " + help.Default
		}
		fmt.Fprintf(w, "  %s\t%s\n", help.Syntax, help.Usage)
	}
	w.Flush() //nolint:errcheck // a strings.Builder cannot fail
	return out.String()
}

// FlagHelp is the help text of one flag.
type FlagHelp struct {
	Syntax  string // names and value placeholder, such as "--every DURATION"
	Usage   string // description
	Default string // default value; empty for the zero value
}

// DescribeFlag returns the help text of f. It reports false if f has no help text.
func DescribeFlag(f cli.Flag) (FlagHelp, bool) {
	doc, ok := f.(cli.DocGenerationFlag)
	if !ok {
		return FlagHelp{}, false
	}
	value, usage := Placeholder(doc.GetUsage())
	names := make([]string, len(f.Names()))
	for i, n := range f.Names() {
		names[i] = dashes(n) + n
	}
	return FlagHelp{Syntax: strings.Join(names, ", ") + value, Usage: usage, Default: defaultOf(f)}, true
}

func dashes(name string) string {
	if len(name) == 1 {
		return "-"
	}
	return "--"
}

// Placeholder extracts the backquoted word that names a flag's value. It returns that word with a
// leading space, and usage without the backquotes.
func Placeholder(usage string) (value, plain string) {
	_, rest, found := strings.Cut(usage, "`")
	word, _, closed := strings.Cut(rest, "`")
	if !found || !closed {
		return "", usage
	}
	return " " + word, strings.Replace(usage, "`"+word+"`", word, 1)
}

func defaultOf(f cli.Flag) string {
	var value string
	switch f := f.(type) {
	case *cli.StringFlag:
		value = f.Value
	case *cli.IntFlag:
		if f.Value != 0 {
			value = strconv.Itoa(f.Value)
		}
	case *cli.DurationFlag:
		if f.Value != 0 {
			value = timetext.Short(f.Value)
		}
	}
	return value
}
