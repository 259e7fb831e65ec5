package cmdline

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/internal/base/textutil"
)

func unknownCommand(commands []*cli.Command, name string) error {
	var names []string
	for _, c := range commands {
		if !c.Hidden {
			names = append(names, c.Name)
		}
	}
	if m := suggestBySynonym(commands, name); m != "" {
		return cmdutil.Usagef("unknown command %q; did you mean %q?", name, m)
	}
	n := nearest(names, name)
	if deeper := findSubcommand(commands, name); deeper != "" {
		if n != "" {
			return cmdutil.Usagef("unknown command %q; did you mean %q or %q?", name, deeper, n)
		}
		return cmdutil.Usagef("unknown command %q; did you mean %q?", name, deeper)
	}
	if n != "" {
		return cmdutil.Usagef("unknown command %q; did you mean %q?", name, n)
	}
	return cmdutil.Usagef("unknown command %q; the commands are %s", name, strings.Join(names, ", "))
}

// findSubcommand returns the path of a subcommand with the given name, or "". For example, users
// often write "belfry run" for "belfry job run".
func findSubcommand(commands []*cli.Command, name string) string {
	for _, c := range commands {
		if sub := FindCommand(c.Subcommands, name); sub != nil {
			return c.Name + " " + sub.Name
		}
	}
	return ""
}

func unknownFlag(flags []cli.Flag, written, name string) error {
	if slices.Contains([]string{"version", "v", "V"}, name) {
		return cmdutil.Usagef("unknown flag %s; use \"belfry version\" to print the version", written)
	}
	if slices.Contains([]string{output.FormatJSON, output.FormatYAML, output.FormatTable}, name) && FindFlag(flags, cmdutil.FlagOutput) != nil {
		return cmdutil.Usagef("unknown flag %s; did you mean \"--%s %s\"?", written, cmdutil.FlagOutput, name)
	}
	names := []string{"help"}
	for _, f := range flags {
		names = append(names, f.Names()...)
	}
	if n := nearest(names, name); n != "" {
		return cmdutil.Usagef("unknown flag %s; did you mean --%s?", written, n)
	}
	return cmdutil.Usagef("unknown flag %s; see --help", written)
}

// nearest returns the name with the smallest edit distance to written, or "" if no name is close
// enough to suggest a typo.
func nearest(names []string, written string) string {
	best, distance := "", max(2, len(written)/3)+1
	for _, n := range names {
		if d := textutil.Distance(n, written); len(n) > 1 && d < distance && d < len(n) {
			best, distance = n, d
		}
	}
	return best
}

// commandSynonyms maps command names from other tools to belfry commands, most likely match first.
var commandSynonyms = map[string][]string{ //nolint:gochecknoglobals // constant table
	"rm": {"delete"}, "del": {"delete"}, "remove": {"delete"}, "unschedule": {"delete"},
	"ls": {"list"}, "ps": {"pods"}, "jobs": {"job"},
	"show": {"get"}, "describe": {"get"}, "info": {"get"}, "inspect": {"get"},
	"create": {"add"}, "new": {"add"}, "schedule": {"add"},
	"edit": {"update"}, "set": {"update"}, "change": {"update"}, "modify": {"update"},
	"start": {"run", "pod"}, "trigger": {"run"}, "exec": {"run"}, "worker": {"pod"}, "server": {"pod", "serve"}, "web": {"serve"}, "ui": {"serve"}, "dashboard": {"serve"}, "agent": {"pod"},
	"stop": {"pause"}, "disable": {"pause"}, "suspend": {"pause"}, "enable": {"resume"}, "unpause": {"resume"},
	"kill": {"cancel"}, "abort": {"cancel"}, "load": {"job import", "import"}, "apply": {"job import", "import"}, "dump": {"export"},
	"log": {"runs"}, "logs": {"runs"}, "history": {"runs"}, "output": {"runs"},
	"status": {"doctor", "get"}, "health": {"doctor"}, "check": {"doctor"}, "explain": {"why"},
}

// suggestBySynonym returns the command for which name is a synonym, or "".
func suggestBySynonym(commands []*cli.Command, name string) string {
	for _, m := range commandSynonyms[name] {
		first, second, deep := strings.Cut(m, " ")
		if c := FindCommand(commands, first); c != nil && (!deep || FindCommand(c.Subcommands, second) != nil) {
			return m
		}
	}
	for _, m := range commandSynonyms[name] {
		if deeper := findSubcommand(commands, m); deeper != "" {
			return deeper
		}
	}
	return ""
}
