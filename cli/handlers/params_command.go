package handlers

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// An argument is data to the operating system, but some programs run their arguments or connect to
// them. This file rejects the well-known cases. It cannot know what other programs do.

// A word is the program or one argument of a command.
type word struct {
	text     string       // without the expansions whose result is unknown
	unknown  bool         // the word consists of such expansions, so it could be any program or option
	fromUser bool         // the word contains a parameter's value
	script   *scriptCheck // the check of the script that contains the word, or nil
}

func anyFromUser(words []word) bool {
	return slices.ContainsFunc(words, func(w word) bool { return w.fromUser })
}

// These patterns classify the results of word.program.
var (
	// A shell runs a file, or the script that follows -c.
	shells = regexp.MustCompile(`^(sh|ash|bash|dash|ksh|mksh|zsh)$`)

	// An interpreter runs its first argument as a file, and passes it the others.
	interpreters = regexp.MustCompile(`^(python|pypy|perl|ruby|node|nodejs|php|lua|tclsh|rscript|java|csh|tcsh|fish|source|\.)$`)

	// A launcher runs the command that follows its options. Some first take an operand, such as a duration.
	launchers = regexp.MustCompile(`^(env|sudo|doas|runuser|setpriv|exec|command|builtin|nohup|nice|ionice|setsid|stdbuf|time|` +
		`busybox|tini|dumb-init|nsenter|unshare|strace|systemd-run)$`)
	launchersWithOperand = regexp.MustCompile(`^(timeout|flock|chroot|taskset|chrt|gosu|su-exec|uv|poetry|pipenv|bundle|npm)$`)

	// An evaluator can take code, a program or a host in many positions, and some also from standard input.
	evaluators      = regexp.MustCompile(`^(trap|watch|find|make|npx|uvx|[gmn]?awk|sed|scp|rsync|curl|wget|nc|ncat|socat|.*\.bat|.*\.cmd)$`)
	inputEvaluators = regexp.MustCompile(`^(su|xargs|parallel|deno|bun|psql|mysql|mariadb|sqlite|mongosh|redis-cli|` +
		`docker|podman|kubectl|ssh|sftp|cmd|powershell|pwsh)$`)
)

var (
	versionSuffix = regexp.MustCompile(`([0-9][0-9.]*)?(\.exe)?$`)
	plainOption   = regexp.MustCompile(`^(-[uwOm]|-jar|-Xm[sx][0-9]+[kmgKMG]?|--max-old-space-size=[0-9]+)$`) // of an interpreter
	scriptOption  = regexp.MustCompile(`^-[a-zA-Z]*c[a-zA-Z]*$`)
	inputOption   = regexp.MustCompile(`^(-[a-zA-Z]*s[a-zA-Z]*|--rcfile|--init-file)$`)  // the next word is not the shell's script
	shellOption   = regexp.MustCompile(`^(-[a-zA-Z]*[siSc]|--shell|--login|--command)$`) // a launcher involves a shell
)

// program returns the lowercase name of a program, without its directory and version.
func (w word) program() string {
	return versionSuffix.ReplaceAllString(strings.ToLower(path.Base(strings.ReplaceAll(w.text, `\`, "/"))), "")
}

func (w word) is(classes ...*regexp.Regexp) bool {
	name := w.program()
	return w.text != "" && slices.ContainsFunc(classes, func(class *regexp.Regexp) bool { return class.MatchString(name) })
}

func (w word) isKnownProgram() bool {
	return w.is(shells, interpreters, launchers, launchersWithOperand, evaluators, inputEvaluators)
}

func (w word) isOption() bool {
	return strings.HasPrefix(w.text, "-") || strings.HasPrefix(w.text, "+")
}

const useScriptFile = `run your own script file, which reads "$` + paramVariable + `NAME"`

// checkCommand returns an error if a parameter could decide what the command runs.
func checkCommand(command []word) error {
	if len(command) == 0 {
		return nil
	}
	program, args := command[0], command[1:]
	switch {
	case program.fromUser:
		return payloadError("argv", "a parameter would choose the program", "name the program in the job, and pass the value as an argument")
	case program.text == "eval":
		return mayRunValue(program, useScriptFile)
	case program.is(shells):
		return checkShell(program, args)
	case program.unknown && len(args) > 1 && scriptOption.MatchString(args[0].text) && args[1].fromUser: // such as "$SHELL"
		return mayRunValue(word{text: "a program with the option " + args[0].text}, "name the program literally, not with a variable")
	case program.is(interpreters) && anyFromUser(args) && !startsWithFile(args):
		return mayRunValue(program, "start its arguments with the script file, -m MODULE or -jar FILE, or "+useScriptFile)
	case program.is(launchers, launchersWithOperand):
		if inner := launched(program, args); inner != nil {
			return checkCommand(inner)
		}
		return checkNoValues(program, args, `name the program before the value, with "--" after the last option, or `+useScriptFile)
	case program.is(evaluators, inputEvaluators):
		return checkNoValues(program, args, useScriptFile)
	}
	return checkNoVariables(args)
}

func mayRunValue(program word, remedy string) error {
	return payloadError("argv", program.text+" could take a parameter for code, a program or a host", remedy)
}

// launched returns the command that a launcher runs, or nil if its start is not certain.
func launched(launcher word, args []word) []word {
	needsOperand := launcher.is(launchersWithOperand)
	for i, arg := range args {
		mayBelongToOption := i > 0 && args[i-1].isOption() && args[i-1].text != "--" && !strings.Contains(args[i-1].text, "=")
		switch {
		case arg.fromUser || shellOption.MatchString(arg.text):
			return nil
		case arg.isOption() || strings.Contains(arg.text, "="):
		case mayBelongToOption && arg.isKnownProgram():
			return nil
		case mayBelongToOption:
		case needsOperand:
			needsOperand = false
		default:
			return args[i:]
		}
	}
	return nil
}

// checkNoValues accepts a command that gets the values only through its environment.
func checkNoValues(program word, args []word, remedy string) error {
	if anyFromUser(args) {
		return mayRunValue(program, remedy)
	}
	if i := slices.IndexFunc(args, func(w word) bool { return w.is(shells) }); i >= 0 {
		return checkCommand(args[i:])
	}
	return checkNoVariables(args)
}

// checkNoVariables rejects a variable that would either stay unexpanded or reach an unchecked shell.
func checkNoVariables(args []word) error {
	if slices.ContainsFunc(args, func(w word) bool { return expandedVariable.MatchString(w.text) }) {
		return payloadError("argv", "an argument has a parameter's variable, which belfry does not expand",
			"write ${params.NAME} as one whole argument, or put the variable in double quotes in a shell script")
	}
	return nil
}

// startsWithFile reports whether an interpreter's arguments start with a fixed script, module or archive.
func startsWithFile(args []word) bool {
	for _, arg := range args {
		if arg.fromUser || !plainOption.MatchString(arg.text) {
			return !arg.fromUser && !arg.isOption() && arg.text != "" && arg.text != "/dev/stdin"
		}
	}
	return false
}

// runsInput reports whether a command can run its standard input, or make arguments of it.
func runsInput(command []word) bool {
	switch {
	case len(command) == 0:
		return false
	case command[0].is(launchers, launchersWithOperand):
		inner := launched(command[0], command[1:])
		return inner == nil || runsInput(inner)
	}
	return command[0].is(inputEvaluators) || command[0].is(interpreters) && !startsWithFile(command[1:])
}

func checkShell(shell word, args []word) error {
	inline := false
	for i, arg := range args {
		namesOption := i > 0 && args[i-1].isOption() && strings.HasSuffix(strings.ToLower(args[i-1].text), "o") // as in "-o pipefail"
		switch {
		case arg.fromUser || inputOption.MatchString(arg.text):
			return mayRunValue(shell, `write a fixed script, and use "$`+paramVariable+`NAME" in it`)
		case arg.isOption() || namesOption:
			inline = inline || scriptOption.MatchString(arg.text)
		case inline:
			return checkScript(arg.text, arg.script)
		case arg.unknown && anyFromUser(args): // the word could be -c
			return mayRunValue(shell, "name its script file literally, not with a variable")
		case arg.text != "/dev/stdin":
			return checkNoVariables(args)
		}
	}
	return payloadError("argv", shell.text+" would run its standard input, which could contain a parameter", "give it a script file, or -c and a script")
}
