package cmdline

import (
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
)

// An Invocation is a command line in the order that the flag package requires: command path, flags,
// "--", arguments. That package stops parsing at the first argument, but users write "job add ID
// --every 5s".
type Invocation struct {
	Path           []string // command path, such as "job", "add"
	Args           []string // path, flags, "--", arguments
	ArgsBeforeDash int      // number of positional arguments that the user wrote before "--"
	Overridden     []string // flags whose earlier values a later value replaces
}

// Normalize reorders args into an [Invocation]. Flags may appear anywhere. Only global flags may
// precede the command name, and they are dropped if the command does not accept them. Everything
// after "--" is a positional argument. A duration in days or weeks is rewritten in hours.
//
// For an unknown command or flag, Normalize returns an error that suggests the closest match.
func Normalize(commands []*cli.Command, args []string) (Invocation, error) {
	if err := checkEncoding(args); err != nil {
		return Invocation{}, err
	}
	if len(args) > 0 && args[0] == "help" {
		args = append(slices.Clone(args[1:]), "--help")
	}
	command, path, early, rest, err := locateCommand(commands, args)
	if err != nil {
		return Invocation{Path: path}, err
	}
	out := Invocation{Path: path, Args: path}
	if command == nil {
		return Invocation{Args: []string{"--help"}}, nil
	}
	early = slices.DeleteFunc(early, func(e flagArg) bool { return FindFlag(command.Flags, e.name) == nil && e.name != "help" })
	flags, positional, beforeDash, err := splitArgs(command, rest)
	if err != nil {
		return out, err
	}
	flags = slices.Concat(early, flags)
	if out.Overridden, err = checkRepeats(command, path, flags); err != nil {
		return out, err
	}
	out.ArgsBeforeDash = beforeDash
	for _, f := range flags {
		out.Args = append(out.Args, f.tokens...)
	}
	if len(positional) > 0 {
		out.Args = append(append(out.Args, "--"), positional...)
	}
	return out, nil
}

// checkEncoding rejects an argument that is not UTF-8, because storing it as JSON would replace its
// invalid bytes. The error does not quote the argument, which may contain a password.
func checkEncoding(args []string) error {
	i := slices.IndexFunc(args, func(arg string) bool { return !utf8.ValidString(arg) })
	if i < 0 {
		return nil
	}
	return cmdutil.Usagef("argument %d is not UTF-8; use a UTF-8 locale, or convert the text with iconv", i+1)
}

// versionFlags are aliases for the "version" command.
//
//nolint:gochecknoglobals // constant table
var versionFlags = []string{"--version", "-version", "-v"}

// A flagArg is a flag and its value, as written on the command line.
type flagArg struct {
	name   string
	tokens []string
}

// locateCommand returns the command that args select, or nil if they select none. early holds the
// global flags before the command name, and rest holds the arguments after it.
func locateCommand(commands []*cli.Command, args []string) (found *cli.Command, path []string, early []flagArg, rest []string, err error) {
	for i := 0; i < len(args); i++ {
		arg := args[i]
		if found == nil && slices.Contains(versionFlags, arg) {
			arg = "version"
		}
		if len(arg) > 1 && arg[0] == '-' {
			if found != nil && found.Action != nil && !namesSubcommand(found, args[i:]) {
				return found, path, early, args[i:], nil // the command has its own action, so the flag belongs to it
			}
			g, used, err := takeFlag(cmdutil.GlobalFlags(), args[i:])
			if err == nil {
				err = checkValue(FindFlag(cmdutil.GlobalFlags(), g.name), g)
			}
			if err != nil {
				return found, path, nil, nil, err
			}
			early = append(early, g)
			i += used - 1
			continue
		}
		next := FindCommand(commands, arg)
		if next == nil {
			return found, path, nil, nil, unknownCommand(commands, arg)
		}
		found, path, commands = next, append(path, next.Name), next.Subcommands
		if len(commands) == 0 {
			return found, path, early, args[i+1:], nil
		}
	}
	return found, path, early, nil, nil
}

// namesSubcommand reports whether args have a subcommand's name after any global flags.
func namesSubcommand(command *cli.Command, args []string) bool {
	for len(args) > 0 && strings.HasPrefix(args[0], "-") {
		_, used, err := takeFlag(cmdutil.GlobalFlags(), args)
		if err != nil {
			return false
		}
		args = args[used:]
	}
	return len(args) > 0 && FindCommand(command.Subcommands, args[0]) != nil
}

// splitArgs separates a command's flags from its positional arguments. beforeDash is the number of
// positional arguments before "--".
func splitArgs(command *cli.Command, args []string) (flags []flagArg, positional []string, beforeDash int, err error) {
	var errs []error
	for i := 0; i < len(args); i++ {
		switch arg := args[i]; {
		case arg == "--":
			return flags, append(positional, args[i+1:]...), len(positional), errors.Join(errs...)
		case len(arg) < 2 || arg[0] != '-':
			positional = append(positional, arg)
		default:
			g, used, err := takeFlag(command.Flags, args[i:])
			if err != nil {
				return nil, nil, 0, err
			}
			errs = append(errs, checkValue(FindFlag(command.Flags, g.name), g))
			flags = append(flags, g)
			i += used - 1
		}
	}
	return flags, positional, len(positional), errors.Join(errs...)
}

// takeFlag reads one flag, and its value if it has one, from the start of args.
func takeFlag(flags []cli.Flag, args []string) (g flagArg, used int, err error) {
	written, _, joined := strings.Cut(args[0], "=")
	name := strings.TrimPrefix(written[1:], "-")
	if name == "help" || name == "h" {
		return flagArg{"help", []string{"--help"}}, 1, nil
	}
	f := FindFlag(flags, name)
	switch {
	case f == nil:
		return g, 0, unknownFlag(flags, written, name)
	case joined, IsBoolFlag(f):
		return expandDays(f, flagArg{f.Names()[0], args[:1]}), 1, nil
	case f.Names()[0] == cmdutil.FlagEveryPod && (len(args) < 2 || !isPodChoice(args[1])): // the value is optional
		return flagArg{f.Names()[0], []string{written + "=" + core.AllPods}}, 1, nil
	case len(args) < 2 && name == cmdutil.FlagWait && FindFlag(flags, "follow") != nil:
		return g, 0, cmdutil.Usagef("--%s needs a duration, because it is the timeout for the backend; if you want to wait until a run ends, use --follow instead", cmdutil.FlagWait)
	case len(args) < 2:
		return g, 0, cmdutil.Usagef("%s needs a value", written)
	}
	return expandDays(f, flagArg{f.Names()[0], args[:2]}), 2, nil
}

// isPodChoice reports whether arg is a value for --every-pod. A job ID that contains "=" looks like
// a label selector, so such an ID must not directly follow the flag.
func isPodChoice(arg string) bool {
	return arg == "" || arg == core.AllPods || arg[0] != '-' && strings.Contains(arg, "=")
}

// IsBoolFlag reports whether f is a boolean flag, which needs no value.
func IsBoolFlag(f cli.Flag) bool {
	_, ok := f.(*cli.BoolFlag)
	return ok
}

// FindFlag returns the flag with the given name or alias, or nil.
func FindFlag(flags []cli.Flag, name string) cli.Flag {
	for _, f := range flags {
		if slices.Contains(f.Names(), name) {
			return f
		}
	}
	return nil
}

// FindCommand returns the command with the given name or alias, or nil.
func FindCommand(commands []*cli.Command, name string) *cli.Command {
	for _, c := range commands {
		if c.HasName(name) {
			return c
		}
	}
	return nil
}
