package handlers

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/internal/paramclass"
)

// A taint describes the parameter values in a word, a variable or a part of a script.
type taint struct {
	// may is the widest class that could be there. It also covers any input, any positional parameter
	// and the output of a program that receives a value.
	may paramclass.Class

	// copied is the widest class that the script visibly copies there.
	copied paramclass.Class
}

func copyOf(class paramclass.Class) taint { return taint{may: class, copied: class} }

func (t taint) with(other taint) taint {
	return taint{may: max(t.may, other.may), copied: max(t.copied, other.copied)}
}

// valueMark stands for a value in word.source. It is a character for private use.
const valueMark = "\uE000"

// A word is the program or one argument of a command.
type word struct {
	taint

	text     string       // without the expansions whose result is unknown
	source   string       // the text for a shell that receives the word as a script
	unknown  bool         // the word consists of unknown expansions, so it could be any program or option
	variable string       // the reference or variable that brings a value, as errors name it
	script   *scriptCheck // the check of the script that contains the word, or nil
}

func fixedWord(text string) word { return word{text: text, source: text} }

func (w word) hasValue() bool { return w.may != paramclass.None }

// widest returns the first of the words whose values have the widest class.
func widest(words []word) (found word) {
	for _, w := range words {
		if w.may > found.may {
			found = w
		}
	}
	return found
}

func taintOfAll(words []word) (all taint) {
	for _, w := range words {
		all = all.with(w.taint)
	}
	return all
}

// These patterns classify the results of word.program.
var (
	// A shell runs a file, or the script that follows -c.
	shells = regexp.MustCompile(`^(sh|ash|bash|dash|ksh|mksh|zsh)$`)

	// A remote shell joins the words after the host, and runs them as a script.
	remoteShells = regexp.MustCompile(`^ssh$`)

	// An interpreter runs its first argument as a file, and passes it the others.
	interpreters = regexp.MustCompile(`^(python|pypy|perl|ruby|node|nodejs|php|lua|tclsh|rscript|java|csh|tcsh|fish|source|\.)$`)

	// A launcher runs the command that follows its options. Some first take an operand, such as a duration.
	launchers = regexp.MustCompile(`^(env|sudo|doas|runuser|setpriv|exec|command|builtin|nohup|nice|ionice|setsid|stdbuf|time|` +
		`busybox|tini|dumb-init|nsenter|unshare|strace|systemd-run)$`)
	launchersWithOperand = regexp.MustCompile(`^(timeout|flock|chroot|taskset|chrt|gosu|su-exec|uv|poetry|pipenv|bundle|npm)$`)

	// A lenient launcher's command is checked as doubtful, because stored jobs may rely on passing it
	// restricted values for an evaluator.
	lenientLaunchers = regexp.MustCompile(`^(chronic|cronic|sshpass)$`)

	// An evaluator can take code, a program or a host in many positions, and some also from standard input.
	evaluators      = regexp.MustCompile(`^(trap|watch|find|make|npx|uvx|[gmn]?awk|sed|scp|rsync|curl|wget|nc|ncat|socat|.*\.bat|.*\.cmd)$`)
	inputEvaluators = regexp.MustCompile(`^(su|xargs|parallel|deno|bun|psql|mysql|mariadb|sqlite|mongosh|redis-cli|` +
		`docker|podman|kubectl|sftp|cmd|powershell|pwsh)$`)
)

var versionSuffix = regexp.MustCompile(`([0-9][0-9.]*)?(\.exe)?$`)

// program returns the lowercase name of a program, without its directory and version.
func (w word) program() string {
	return versionSuffix.ReplaceAllString(strings.ToLower(path.Base(strings.ReplaceAll(w.text, `\`, "/"))), "")
}

func (w word) is(classes ...*regexp.Regexp) bool {
	name := w.program()
	return w.text != "" && slices.ContainsFunc(classes, func(class *regexp.Regexp) bool { return class.MatchString(name) })
}

func (w word) isKnownProgram() bool {
	return w.text == "eval" || w.is(shells, remoteShells, interpreters, launchers, launchersWithOperand, evaluators, inputEvaluators)
}

func (w word) isOption() bool {
	return strings.HasPrefix(w.text, "-") || strings.HasPrefix(w.text, "+")
}
