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
	text     string // without the parts that a shell expands
	fromUser bool   // the word contains a parameter's value
}

func anyFromUser(words []word) bool {
	return slices.ContainsFunc(words, func(w word) bool { return w.fromUser })
}

// These patterns classify programs by their lowercase names.
var (
	// A shell runs a file, or the script that follows -c.
	shells = programs(`sh|ash|bash|dash|ksh|mksh|zsh`)

	// An interpreter runs its first argument as a file, and passes it the others.
	interpreters = programs(`python|pypy|perl|ruby|node|nodejs|php|lua|tclsh|rscript|java|csh|tcsh|fish|source|\.`)

	// A launcher runs the command that follows its options.
	launchers = programs(`env|sudo|doas|runuser|setpriv|exec|command|builtin|nohup|nice|ionice|setsid|stdbuf|time|` +
		`busybox|tini|dumb-init|nsenter|unshare|strace|systemd-run|kubectl`)

	// These programs can take code, a program or a host in many positions.
	evaluators = programs(`eval|trap|su|gosu|su-exec|timeout|flock|chroot|taskset|chrt|watch|xargs|parallel|find|make|npx|deno|bun|` +
		`[gmn]?awk|sed|psql|mysql|mariadb|sqlite|docker|podman|ssh|scp|sftp|rsync|curl|wget|nc|ncat|socat|` +
		`cmd|powershell|pwsh|.*\.bat|.*\.cmd`)

	scriptOption = regexp.MustCompile(`^-[a-zA-Z]*c[a-zA-Z]*$`)
)

func programs(names string) *regexp.Regexp {
	return regexp.MustCompile(`^(` + names + `)[0-9.]*(\.exe)?$`)
}

func (w word) program() string {
	return strings.ToLower(path.Base(strings.ReplaceAll(w.text, `\`, "/")))
}

func (w word) isOption() bool {
	return strings.HasPrefix(w.text, "-") || strings.HasPrefix(w.text, "+")
}

// checkCommand returns an error if a parameter could decide what the command runs.
func checkCommand(command []word) error {
	if len(command) == 0 {
		return nil
	}
	name, args := command[0].program(), command[1:]
	switch {
	case command[0].fromUser:
		return payloadError("argv", "a parameter would choose the program", "name the program in the job, and pass the value as an argument")
	case shells.MatchString(name):
		return checkShell(name, args)
	case interpreters.MatchString(name):
		return checkFileFirst(name, args)
	case launchers.MatchString(name):
		if inner := launched(args); inner != nil {
			return checkCommand(inner)
		}
		return checkNoValues(name, args, `write "--" and the program's absolute path after the options of `+name)
	case evaluators.MatchString(name):
		return checkNoValues(name, args, `run your own script file, which reads "$`+paramVariable+`NAME"`)
	}
	return nil
}

func mayRunValue(name, remedy string) error {
	return payloadError("argv", name+" could take a parameter for code, a program or a host", remedy)
}

// launched returns the command that a launcher runs, or nil if its start is not certain.
func launched(args []word) []word {
	for i, arg := range args {
		follows := i == 0 || args[i-1].text == "--"
		switch {
		case arg.fromUser:
			return nil
		case follows && path.IsAbs(arg.text) && !strings.Contains(arg.text, "="):
			return args[i:]
		case slices.Contains([]string{"-s", "-i", "-S", "-c", "--shell", "--login"}, arg.text): // these involve a shell
			return nil
		case i > 0 && path.IsAbs(arg.text), shells.MatchString(arg.program()), evaluators.MatchString(arg.program()):
			return nil // a later "--" may belong to this program
		}
	}
	return nil
}

// checkNoValues accepts a command that gets the values only through its environment.
func checkNoValues(name string, args []word, remedy string) error {
	expandedByCmd := func(w word) bool { return strings.Contains(strings.ToUpper(w.text), "%"+paramVariable) }
	if anyFromUser(args) || slices.ContainsFunc(args, expandedByCmd) {
		return mayRunValue(name, remedy)
	}
	if i := slices.IndexFunc(args, func(w word) bool { return shells.MatchString(w.program()) }); i >= 0 {
		return checkCommand(args[i:])
	}
	return nil
}

// checkFileFirst accepts values only after a fixed script file, module or archive.
func checkFileFirst(name string, args []word) error {
	if !anyFromUser(args) {
		return nil
	}
	first := args[0]
	if !first.fromUser && (first.text == "-m" || first.text == "-jar") {
		first = args[1]
	}
	if first.fromUser || first.isOption() || first.text == "" {
		return mayRunValue(name, "make a script file the first argument of "+name)
	}
	return nil
}

func checkShell(name string, args []word) error {
	inline := false
	for i, arg := range args {
		namesOption := i > 0 && args[i-1].isOption() && strings.HasSuffix(strings.ToLower(args[i-1].text), "o") // as in "-o pipefail"
		switch {
		case arg.fromUser:
			return mayRunValue(name, `write a fixed script, and use "$`+paramVariable+`NAME" in it`)
		case arg.isOption() || namesOption:
			inline = inline || scriptOption.MatchString(arg.text)
		case inline:
			return checkScript(arg.text)
		default:
			return checkFileFirst(name, args)
		}
	}
	return payloadError("argv", name+" would run its standard input, which could contain a parameter", "give it a script file, or -c and a script")
}
