package handlers

import (
	"regexp"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/internal/paramclass"
)

// An argument is data to the operating system, but some programs run their arguments or connect to
// them. This file rejects the well-known cases. It cannot know what other programs do.

// A mistake is a use of a parameter that could let its value decide what runs.
type mistake struct{ problem, remedy string }

const (
	useScriptFile = `run your own script file, which reads "$` + paramVariable + `NAME"`
	restrictIt    = `restrict the parameter with a pattern such as "` + paramclass.ExamplePattern + `"`
)

func mayRun(program string, value word, remedy string) *mistake {
	return &mistake{program + " could take the parameter in " + value.variable + " for code, a program or a host", remedy}
}

// A commandCheck checks a command of a job with parameters.
type commandCheck struct {
	params map[string]paramclass.Class // by variable

	// doubtful is set if the first word of the command may be only an argument of another program.
	// A value without shell syntax is then no reason to reject the job.
	doubtful bool

	launchers int // the number of enclosing launchers
}

var (
	plainOption  = regexp.MustCompile(`^(-[uwOm]|-jar|-Xm[sx][0-9]+[kmgKMG]?|--max-old-space-size=[0-9]+)$`) // of an interpreter
	scriptOption = regexp.MustCompile(`^-[a-zA-Z]*c[a-zA-Z]*$`)
	inputOption  = regexp.MustCompile(`^(-[a-zA-Z]*s[a-zA-Z]*|--rcfile|--init-file)$`) // the next word is not the shell's script
)

// check returns a mistake if a parameter could decide what the command runs.
func (c commandCheck) check(command []word) *mistake {
	if len(command) == 0 {
		return nil
	}
	program, args := command[0], command[1:]
	value := widest(args)
	switch {
	case program.hasValue():
		return &mistake{"a parameter would choose the program through " + program.variable, "name the program in the job, and pass the value as an argument"}
	case program.text == "eval" && value.hasValue():
		return mayRun("eval", value, useScriptFile)
	case program.text == "eval":
		return &mistake{"eval could run a parameter", useScriptFile}
	case program.is(shells):
		return c.checkShell(program, args)
	case program.unknown && len(args) > 1 && scriptOption.MatchString(args[0].text) && args[1].hasValue(): // such as "$SHELL"
		return mayRun("a program with the option "+args[0].text, args[1], "name the program literally, not with a variable")
	case program.is(interpreters) && value.hasValue() && !c.hasFile(program, args):
		return mayRun(program.text, value, "start its arguments with the script file, -m MODULE or -jar FILE, or "+useScriptFile)
	case program.is(launchers, launchersWithOperand):
		return c.checkLauncher(program, args)
	case program.is(lenientLaunchers) && value.hasValue():
		c.doubtful = true
		return c.checkLauncher(program, args)
	case program.is(remoteShells) && value.may > paramclass.Fixed:
		return c.checkRemoteShell(program, args)
	case program.is(remoteShells, evaluators, inputEvaluators):
		if !c.mayEvaluate(value.may) {
			return mayRun(program.text, value, useScriptFile)
		}
		return c.checkEnvironmentUse(args)
	}
	return checkNoVariables(args)
}

// mayEvaluate reports whether an evaluator may receive values of a class.
func (c commandCheck) mayEvaluate(class paramclass.Class) bool {
	return class <= paramclass.Fixed || c.doubtful && class < paramclass.Text
}

// checkEnvironmentUse checks the arguments of a program that may pass its environment to a shell.
func (c commandCheck) checkEnvironmentUse(args []word) *mistake {
	if i := slices.IndexFunc(args, func(w word) bool { return w.is(shells) }); i >= 0 {
		return c.check(args[i:])
	}
	return checkNoVariables(args)
}

// checkNoVariables rejects a variable that would either stay unexpanded or reach an unchecked shell.
func checkNoVariables(args []word) *mistake {
	for _, arg := range args {
		if at := expandedVariable.FindStringIndex(arg.text); at != nil {
			return &mistake{
				"an argument has the parameter's variable " + anyVariable.FindString(arg.text[at[0]:]) + ", which belfry does not expand",
				"write ${params.NAME} as one whole argument, or put the variable in double quotes in a shell script",
			}
		}
	}
	return nil
}

// hasFile reports whether an interpreter's script precedes the values.
func (c commandCheck) hasFile(interpreter word, args []word) bool {
	return startsWithFile(args) || c.doubtful && startsWithFile(skipOptions(interpreter, args, mayTakeArgument))
}

// startsWithFile reports whether an interpreter's arguments start with a fixed script, module or archive.
func startsWithFile(args []word) bool {
	for _, arg := range args {
		if arg.hasValue() || !plainOption.MatchString(arg.text) {
			return !arg.hasValue() && !arg.isOption() && arg.text != "" && arg.text != "/dev/stdin"
		}
	}
	return false
}

// runsInput reports whether a command can run its standard input, or make arguments of it. The input
// has values of the given class.
func (c commandCheck) runsInput(command []word, class paramclass.Class) bool {
	for len(command) > 0 && command[0].is(launchers, launchersWithOperand) {
		args := command[1:]
		inner := c.launched(command[0], args)
		if inner == nil {
			return true
		}
		if other := otherProgram(command[0], args, inner); other != nil && class == paramclass.Text {
			inner, c.doubtful = other, true
		}
		command = inner
	}
	return len(command) > 0 && (command[0].is(remoteShells, inputEvaluators) || command[0].is(interpreters) && !c.hasFile(command[0], command[1:]))
}

func (c commandCheck) checkShell(shell word, args []word) *mistake {
	inline := false
	for i, arg := range args {
		namesOption := i > 0 && args[i-1].isOption() && strings.HasSuffix(strings.ToLower(args[i-1].text), "o") // as in "-o pipefail"
		switch {
		case inline && !arg.isOption() && !namesOption && arg.may < paramclass.Text:
			return c.checkScript(arg, args[i+1:])
		case arg.hasValue():
			return mayRun(shell.text, arg, `write a fixed script, and use "$`+paramVariable+`NAME" in it`)
		case inputOption.MatchString(arg.text):
			return &mistake{shell.text + " " + arg.text + " would run text that could contain a parameter", "give it a script file, or -c and a script"}
		case arg.isOption() || namesOption:
			inline = inline || scriptOption.MatchString(arg.text)
		case arg.unknown && widest(args).hasValue(): // the word could be -c
			return mayRun(shell.text, widest(args), "name its script file literally, not with a variable")
		case arg.text != "/dev/stdin":
			return checkNoVariables(args)
		}
	}
	return &mistake{shell.text + " would run its standard input, which could contain a parameter", "give it a script file, or -c and a script"}
}

// checkRemoteShell accepts values without shell syntax as arguments in the remote command.
func (c commandCheck) checkRemoteShell(ssh word, args []word) *mistake {
	start, hasHost := 0, false
	for ; start < len(args); start++ {
		if args[start].isOption() || start > 0 && mayTakeArgument(args[start-1]) && !isFlag(ssh, args[start-1]) {
			continue
		}
		if hasHost {
			break
		}
		hasHost = true
	}
	if value := widest(args[:start]); !c.mayEvaluate(value.may) {
		return mayRun(ssh.text, value, "use a parameter of the type choice, or "+useScriptFile)
	}

	script := widest(args[start:])
	if script.may == paramclass.Text {
		return mayRun(ssh.text, script, restrictIt+", or "+useScriptFile)
	}
	sources := make([]string, 0, len(args))
	for _, arg := range args[start:] {
		sources = append(sources, arg.source)
	}
	script.source = strings.Join(sources, " ")
	script.text = script.source // for the size limit
	if m := c.checkScript(script, nil); m != nil {
		return m
	}
	return checkNoVariables(args)
}
