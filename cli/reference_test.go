package cli

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdline"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
)

const (
	referencePath    = "../docs/reference/cli.md"
	referenceCommand = "make generate"
)

var update = flag.Bool("update", false, "rewrite docs/reference/cli.md from the help")

// TestCLIReference checks that the CLI reference matches the help. With -update it rewrites the file.
func TestCLIReference(t *testing.T) {
	t.Parallel()
	want := renderReference(newApp(newEnv(Config{})))
	if *update {
		if err := os.WriteFile(referencePath, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if readAll(t, referencePath) != want {
		t.Errorf("docs/reference/cli.md differs from the help; run %s", referenceCommand)
	}
}

// renderReference returns the CLI reference as Markdown.
func renderReference(app *cli.App) string {
	var out strings.Builder
	fmt.Fprintf(&out, "# CLI reference\n\n<!-- Generated from the help. Do not edit. To regenerate: %s -->\n\n", referenceCommand)
	out.WriteString("This page contains the same text as `belfry --help` and `belfry COMMAND --help`.\n\n")
	fmt.Fprintf(&out, "```text\n%s\n```\n\n", app.UsageText)
	writeDescription(&out, app.Description)
	out.WriteString("## Commands\n\n")
	writeCommandList(&out, app.Name, app.Commands)
	out.WriteString("## Global flags\n\nA global flag may appear before or after the command name. Each command lists the global flags that it accepts.\n\n")
	writeFlags(&out, describeFlags(cmdutil.GlobalFlags()))
	writeCommands(&out, "##", app.Name, app.Commands)
	return strings.TrimRight(out.String(), "\n") + "\n"
}

// writeCommands writes one section for each visible command and its subcommands.
func writeCommands(out *strings.Builder, heading, parent string, commands []*cli.Command) {
	for _, c := range commands {
		if c.Hidden {
			continue
		}
		name := parent + " " + c.Name
		fmt.Fprintf(out, "%s %s\n\n%s\n\n```text\n", heading, name, sentence(c.Usage))
		if c.Action != nil {
			fmt.Fprintln(out, strings.TrimSpace(name+" [flags] "+c.ArgsUsage))
		}
		if len(c.Subcommands) > 0 {
			fmt.Fprintln(out, name, "COMMAND [flags]")
		}
		out.WriteString("```\n\n")
		writeDescription(out, c.Description)
		writeCommandFlags(out, c.Flags)
		if len(c.Subcommands) > 0 {
			out.WriteString("Subcommands:\n\n")
			writeCommandList(out, name, c.Subcommands)
			writeCommands(out, heading+"#", name, c.Subcommands)
		}
	}
}

// writeCommandList writes a link to the section of each visible command, under its category.
func writeCommandList(out *strings.Builder, parent string, commands []*cli.Command) {
	previous := ""
	for _, c := range commands {
		if c.Category != previous {
			if previous != "" {
				out.WriteString("\n")
			}
			fmt.Fprintf(out, "%s:\n\n", c.Category)
			previous = c.Category
		}
		if name := parent + " " + c.Name; !c.Hidden {
			fmt.Fprintf(out, "- [`%s`](#%s): %s\n", name, strings.ReplaceAll(name, " ", "-"), sentence(c.Usage))
		}
	}
	out.WriteString("\n")
}

// writeCommandFlags describes a command's own flags and only names its global flags. A flag counts
// as global only if its help and default are identical to those of the global flag.
func writeCommandFlags(out *strings.Builder, flags []cli.Flag) {
	var own []cmdline.FlagHelp
	var global []string
	for _, f := range flags {
		switch help, ok := cmdline.DescribeFlag(f); {
		case slices.Contains(describeFlags(cmdutil.GlobalFlags()), help):
			global = append(global, "`--"+f.Names()[0]+"`")
		case ok:
			own = append(own, help)
		}
	}
	if len(own) > 0 {
		out.WriteString("Flags:\n\n")
		writeFlags(out, own)
	}
	if len(global) > 0 {
		fmt.Fprintf(out, "[Global flags](#global-flags): %s.\n\n", strings.Join(global, ", "))
	}
}

func describeFlags(flags []cli.Flag) []cmdline.FlagHelp {
	var all []cmdline.FlagHelp
	for _, f := range flags {
		if help, ok := cmdline.DescribeFlag(f); ok {
			all = append(all, help)
		}
	}
	return all
}

// envSuffix matches the "[$NAME]" with which a flag's help names its environment variable.
var envSuffix = regexp.MustCompile(` ?\[\$(\w+)\]`)

func writeFlags(out *strings.Builder, flags []cmdline.FlagHelp) {
	for _, f := range flags {
		fmt.Fprintf(out, "- `%s`: %s", f.Syntax, sentence(envSuffix.ReplaceAllString(f.Usage, "")))
		if f.Default != "" {
			fmt.Fprintf(out, " Default: `%s`.", f.Default)
		}
		if m := envSuffix.FindStringSubmatch(f.Usage); m != nil {
			fmt.Fprintf(out, " Environment variable: `%s`.", m[1])
		}
		out.WriteString("\n")
	}
	out.WriteString("\n")
}

// writeDescription converts help text to Markdown. Lines that are indented or aligned in columns
// become code blocks.
func writeDescription(out *strings.Builder, text string) {
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		lines := strings.FieldsFunc(paragraph, func(r rune) bool { return r == '\n' })
		for len(lines) > 0 {
			code := strings.Contains(lines[0], "  ")
			n := slices.IndexFunc(lines, func(l string) bool { return strings.Contains(l, "  ") != code })
			if n < 0 {
				n = len(lines)
			}
			block := strings.Join(lines[:n], "\n")
			if lines = lines[n:]; code {
				fmt.Fprintf(out, "```text%s\n```\n\n", strings.ReplaceAll("\n"+block, "\n  ", "\n"))
				continue
			}
			prose := escapeMarkdown(block)
			if strings.HasPrefix(block, "- ") { // a list keeps its item markers
				prose = strings.ReplaceAll(prose, "\n\\- ", "\n- ")
			}
			out.WriteString(prose + "\n\n")
		}
	}
}

// sentence capitalizes text, ends it with a period and escapes it for Markdown.
func sentence(text string) string {
	if text == "" {
		return ""
	}
	return escapeMarkdown(strings.ToUpper(text[:1]) + strings.TrimSuffix(text[1:], ".") + ".")
}

var (
	markdownEscaper = strings.NewReplacer(`\`, `\\`, "*", `\*`, "<", `\<`, "$", `\$`, "[", `\[`, "\n- ", "\n\\- ")
	flagName        = regexp.MustCompile(`--[a-z]+(-[a-z]+)*`)
)

// escapeMarkdown escapes Markdown syntax in text and formats flag names as code.
func escapeMarkdown(text string) string {
	return flagName.ReplaceAllString(markdownEscaper.Replace(text), "`$0`")
}
