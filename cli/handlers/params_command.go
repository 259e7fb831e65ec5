package handlers

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jobfield"
)

// An argument is data to the operating system, but shells, interpreters and ssh can run theirs. This
// file keeps unrestricted values away from those programs. It cannot know what other programs do.

const shells = `sh|ash|bash|dash|ksh|mksh|zsh|csh|tcsh|fish`

var (
	// interpreterName matches a shell, an interpreter or ssh with an optional version, or a batch file.
	interpreterName = regexp.MustCompile(`^((` + shells + `|cmd|powershell|pwsh|ssh|` +
		`python|pypy|perl|ruby|node|nodejs|deno|bun|php|lua|tclsh|rscript|[gmn]?awk)[0-9.]*|.+\.(bat|cmd))$`)
	shellName = regexp.MustCompile(`^(` + shells + `)[0-9.]*$`)

	windowsOption    = regexp.MustCompile(`^(cmd|powershell|pwsh) /[\w:]+$`) // after the program's name
	shellValueOption = regexp.MustCompile(`^([-+][a-zA-Z]*[oO][a-zA-Z]*|--rcfile|--init-file)$`)

	// An omission from these two only makes a job need "--" before its script or host.
	sshFlags        = regexp.MustCompile(`^-[46AaCfnqTtvXx]+$`)
	interpreterFlag = regexp.MustCompile(`^-([uwOm]|[Ff]ile)$`)
)

func programName(arg string) string {
	return strings.TrimSuffix(strings.ToLower(path.Base(strings.ReplaceAll(arg, `\`, "/"))), ".exe")
}

func isInterpreter(arg string) bool { return interpreterName.MatchString(programName(arg)) }

// bind inserts the run's values into Argv, in which secrets are never replaced.
func (p *ExecPayload) bind(run *core.Run, classOf classifier) error {
	if len(run.DeclaredParams) == 0 {
		return nil
	}
	b := commandBinder{
		binder:  newBinder(run, `write ${params.NAME} as one whole argument, or read "$`+paramVariable+`NAME" in the program or script`),
		classOf: classOf,
	}
	b.forbidOutside(p, "argv")
	b.checkRestricted()
	if p.Shell {
		b.command = []string{"sh", "-c"}
	}
	for i, arg := range p.Argv {
		p.Argv[i] = b.argument("argv."+strconv.Itoa(i), arg)
	}
	return b.err
}

// A commandBinder binds the arguments of a command from left to right.
type commandBinder struct {
	*binder

	classOf classifier
	command []string // the words so far, before binding
}

func (b *commandBinder) class(p *core.Param) valueClass { return b.classOf(p, b.values[p.Name]) }

// checkRestricted repeats the scheduler's check of parameters without a pattern, which applies only if
// the handler is registered under its usual name.
func (b *commandBinder) checkRestricted() {
	for i := range b.declared {
		if p := &b.declared[i]; p.Pattern == "" && isText(p) && b.class(p) == unrestricted {
			b.fail("argv", fmt.Sprintf("the value of the parameter %q is not allowed", p.Name), "use "+jobfield.RestrictedText)
		}
	}
}

// argument checks the next word of the command, and returns the word to pass.
func (b *commandBinder) argument(field, arg string) string {
	bound := arg
	if param := b.referredTo(field, arg); param != nil {
		if len(b.command) == 0 || b.class(param) != fixed && expectsCode(b.command) {
			b.fail(field, "a parameter would choose the program, script or host through "+arg, "name it in the job, and pass the value as a later argument")
		}
		b.checkInterpreter(field, param)
		bound = b.values[param.Name]
	}
	b.checkVariables(field, arg)
	b.command = append(b.command, arg)
	return bound
}

// checkVariables checks the parameters' variables that an argument mentions.
func (b *commandBinder) checkVariables(field, arg string) {
	for _, variable := range anyVariable.FindAllString(arg, -1) {
		i := slices.IndexFunc(b.declared, func(p core.Param) bool { return variableOf(p.Name) == variable })
		if i < 0 { // a script would take it as empty
			b.fail(field, "no parameter has the variable "+variable, "write a declared name in uppercase letters")
			return
		}
		b.checkInterpreter(field, &b.declared[i])
	}
	if expandedVariable.MatchString(arg) && !slices.ContainsFunc(b.command, isInterpreter) {
		b.fail(field, "a parameter's variable is not expanded here", b.remedy)
	}
}

// checkInterpreter rejects an unrestricted parameter after the name of an interpreter.
func (b *commandBinder) checkInterpreter(field string, param *core.Param) {
	if i := slices.IndexFunc(b.command, isInterpreter); i >= 0 && b.class(param) == unrestricted {
		b.fail(field, fmt.Sprintf("the parameter %q accepts white space or shell syntax, which %s could run", param.Name, b.command[i]),
			"narrow or remove its pattern, or read "+variableOf(param.Name)+" in a script file")
	}
}

// expectsCode reports whether a command has yet to name an interpreter's script, or the host and the
// remote program of ssh.
func expectsCode(command []string) bool {
	for i, word := range command {
		name, args := programName(word), command[i+1:]
		switch {
		case !isInterpreter(word), path.Ext(name) == ".bat", path.Ext(name) == ".cmd":
		case shellName.MatchString(name):
			return countOperands(name, args) == 0 // any later name is an argument of the script
		case name == "ssh" && countOperands(name, args) < 2:
			return true
		case i > 0 && len(args) == 0: // a name such as "node" may be another program's subcommand
		case countOperands(name, args) == 0:
			return true
		}
	}
	return false
}

// countOperands counts the arguments that are neither an option nor possibly an option's value.
func countOperands(program string, args []string) (n int) {
	mayBeValue := false
	for _, arg := range args {
		isOption := strings.HasPrefix(arg, "-") || strings.HasPrefix(arg, "+") || windowsOption.MatchString(program+" "+arg)
		if !isOption && !mayBeValue {
			n++
		}
		mayBeValue = isOption && mayTakeValue(program, arg)
	}
	return n
}

// mayTakeValue reports whether the word after an option could be its value, and not the script or host.
func mayTakeValue(program, option string) bool {
	switch {
	case option == "--", strings.Contains(option, "="), program == "cmd":
		return false
	case program == "ssh":
		return !sshFlags.MatchString(option)
	case shellName.MatchString(program):
		return shellValueOption.MatchString(option)
	}
	return !interpreterFlag.MatchString(option)
}
