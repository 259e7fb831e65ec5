package handlers

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/internal/paramclass"
)

// Any option of a launcher may take an argument, so the position of its program is often uncertain.
// The program must therefore precede the values even if each option other than a known flag takes an
// argument, and a shell or an evaluator counts wherever it is.

// These patterns match the name of a program, a space and one of its options.
var (
	// A flag certainly has no separate argument. An omission only makes the check ask for "--".
	flags = regexp.MustCompile(`^(flock (-[nsxeo]+|--nonblock|--nb)|timeout --(foreground|preserve-status)|sudo -[nEH]+|` +
		`ionice -[cn][0-9]|taskset -c|uv -q|chronic -[ev]+|stdbuf -[ioe][L0]|ssh -[46AaCfnqTtvXx]+)$`)

	// A shell option makes the launcher interpret the command.
	shellOptions = regexp.MustCompile(`^(sudo (-[ABbEHknPS]*[is][ABbEHknPS]*([ug].*)?|--sh.*|--lo.*)|env (-[iv]*S.*|--sp.*))$`)
)

func isFlag(program, option word) bool {
	return flags.MatchString(program.program() + " " + option.text)
}

func mayTakeArgument(w word) bool {
	return w.isOption() && w.text != "--" && !strings.Contains(w.text, "=")
}

// maxLaunchers bounds the work of a check, which can double with each launcher.
const maxLaunchers = 10

func (c commandCheck) checkLauncher(launcher word, args []word) *mistake {
	c.launchers++
	if c.launchers > maxLaunchers {
		return &mistake{fmt.Sprintf("the command nests more than %d launchers", maxLaunchers), useScriptFile}
	}
	inner, value := c.launched(launcher, args), widest(args)
	if inner == nil && value.hasValue() {
		return mayRun(launcher.text, value, `name the program before the value, with "--" after the last option, or `+useScriptFile)
	}
	if inner == nil {
		return c.checkEnvironmentUse(args)
	}
	for _, arg := range args[:len(args)-len(inner)] {
		if value.may == paramclass.Text && shellOptions.MatchString(launcher.program()+" "+arg.text) {
			return mayRun(launcher.text+" "+arg.text, value, "remove that option, or "+restrictIt)
		}
	}

	// A word among the program's arguments is too little evidence, unless a value can have shell syntax.
	if other := otherProgram(launcher, args, inner); len(other) > len(inner) || widest(other).may == paramclass.Text {
		doubtful := c
		doubtful.doubtful = true
		if m := doubtful.check(other); m != nil {
			return m
		}
	}
	return c.check(inner)
}

// launched returns the command that a launcher runs, or nil if a value could be its program.
// If the start is uncertain, it is the latest one, and otherProgram covers the words before it.
func (c commandCheck) launched(launcher word, args []word) []word {
	afterFlags := skipOptions(launcher, args, func(w word) bool { return mayTakeArgument(w) && !isFlag(launcher, w) })
	if startsWithOwnFile(afterFlags) {
		return afterFlags
	}
	// In a doubtful command, a word that looks like a program suffices, unless it could be a lock file.
	if c.doubtful && afterFlags == nil && launcher.program() != "flock" {
		longest := skipOptions(launcher, args, func(word) bool { return false })
		if len(longest) > 0 && (startsWithOwnFile(longest) || longest[0].isKnownProgram()) {
			return longest
		}
	}
	if shortest := skipOptions(launcher, args, mayTakeArgument); shortest != nil {
		return shortest
	}
	return afterFlags
}

// startsWithOwnFile reports whether a command's program is a file that is probably the job's own.
func startsWithOwnFile(command []word) bool {
	return len(command) > 0 && strings.ContainsAny(command[0].text, "/.") && !command[0].isKnownProgram()
}

// skipOptions returns the command that follows a launcher's options and operand, or nil if no program
// certainly precedes the values.
func skipOptions(launcher word, args []word, takesArgument func(word) bool) []word {
	needsOperand := launcher.is(launchersWithOperand) || launcher.program() == "runuser" && !slices.ContainsFunc(args, namesUser)
	for i, arg := range args {
		afterOption := i > 0 && takesArgument(args[i-1])
		switch {
		case arg.hasValue():
			return nil
		case arg.isOption() || strings.Contains(arg.text, "="):
		case afterOption && arg.isKnownProgram():
			return nil
		case afterOption:
		case needsOperand && (i == 0 || !arg.is(shells)):
			needsOperand = false
		default:
			return args[i:]
		}
	}
	return nil
}

// namesUser reports whether an option of runuser replaces its operand.
func namesUser(w word) bool {
	return strings.HasPrefix(w.text, "-u") || strings.HasPrefix(w.text, "--user")
}

// otherProgram returns the command that starts at another well-known program among a launcher's
// arguments than the one of inner, or nil.
func otherProgram(launcher word, args, inner []word) []word {
	for i := 1; i < len(args)-len(inner); i++ { // a first argument can only be the operand, as in "gosu mysql"
		if arg := args[i]; !arg.isOption() && !strings.Contains(arg.text, "=") && arg.isKnownProgram() && !isLockFile(launcher, args[:i+1]) {
			return args[i:]
		}
	}
	if inner[0].isKnownProgram() {
		return nil
	}

	// The program may be a launcher that is not listed. After the job's own program, a word such as
	// "find" or "mysql" is probably a subcommand.
	classes := []*regexp.Regexp{shells, remoteShells}
	if !inner[0].unknown && !startsWithOwnFile(inner) {
		classes = append(classes, evaluators, inputEvaluators)
	}
	if i := slices.IndexFunc(inner, func(w word) bool { return !w.hasValue() && !w.isOption() && w.is(classes...) }); i >= 0 {
		return inner[i:]
	}
	return nil
}

// isLockFile reports whether the last of args is the operand of flock, which is often named after the
// program that it guards. The options of flock take only numbers.
func isLockFile(launcher word, args []word) bool {
	last := len(args) - 1
	for i, arg := range args[:last] {
		isNumber := !arg.unknown && strings.Trim(arg.text, "0123456789.") == ""
		ofOption := i > 0 && isNumber && mayTakeArgument(args[i-1]) && !isFlag(launcher, args[i-1])
		if !ofOption && !arg.isOption() {
			return false
		}
	}
	return launcher.program() == "flock" && strings.Contains(args[last].text, "/")
}
