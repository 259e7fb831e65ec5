package importer

import (
	"regexp"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/internal/explain"
)

// A command is one program that a service starts.
type command struct {
	argv     []string // valid unless dynamic is set
	script   []string // the same arguments as shell words
	dynamic  bool     // a variable must be expanded at run time
	optional bool     // a failure is ignored
}

func (c *command) add(arg string) {
	c.argv, c.script = append(c.argv, arg), append(c.script, explain.ShellQuote(arg))
}

// program combines commands into one payload. For a single command that needs no shell, it returns
// that command's argv. Otherwise it returns a shell script that runs the commands in order.
func program(commands []command) (argv []string, shell bool) {
	if c := commands[0]; len(commands) == 1 && !c.dynamic && !c.optional {
		return c.argv, false
	}
	prelude, lines := "", make([]string, len(commands))
	for i, c := range commands {
		if lines[i] = strings.Join(c.script, " "); c.optional {
			lines[i] = "{ " + lines[i] + " || :; }"
		}
		if c.dynamic {
			prelude = "set -f; " // systemd does not expand wildcards in variables.
		}
	}
	return []string{prelude + strings.Join(lines, " && ")}, true
}

// A commandReader parses command lines by the rules of systemd.service(5).
type commandReader struct {
	unit  *unit
	entry *Entry
	env   map[string]string
}

// read returns the commands of a directive. A bare semicolon separates commands on one line.
func (r commandReader) read(directive string) []command {
	var commands []command
	for _, line := range r.unit.all("Service." + directive) {
		words, closed := splitWords(line)
		if !closed {
			r.entry.Lost = directive + " has an unclosed quote"
		}
		start := 0
		for i, w := range slices.Concat(words, []token{{raw: ";"}}) {
			if w.raw != ";" {
				continue
			}
			if i > start {
				commands = append(commands, r.command(words[start].text, words[start+1:i]))
			}
			start = i + 1
		}
	}
	return commands
}

func (r commandReader) command(first string, args []token) command {
	name := strings.TrimLeft(first, "@-:+!|")
	prefix := first[:len(first)-len(name)]
	if strings.Contains(prefix, "@") && len(args) > 0 {
		r.entry.remark("systemd started %s with %s as argv[0], but belfry passes the program's own name", name, args[0].text)
		args = args[1:]
	}
	if strings.ContainsAny(prefix, "+!") {
		r.entry.remark("%s ran with elevated privileges (prefix %s); belfry runs it with the pod's privileges", name, prefix)
	}
	if strings.Contains(prefix, "|") {
		r.entry.Lost = "the prefix | uses the user's login shell; write the command as /bin/sh -c '...' and import it again"
	}
	c := command{optional: strings.Contains(prefix, "-")}
	r.embedded(&c, r.unit.specifiers(r.entry, name))
	for _, w := range args {
		switch arg := r.unit.specifiers(r.entry, w.text); {
		case strings.Contains(prefix, ":"):
			c.add(arg)
		case wholeVariable.MatchString(arg):
			r.whole(&c, arg[1:])
		default:
			r.embedded(&c, arg)
		}
	}
	return c
}

var (
	wholeVariable    = regexp.MustCompile(`^\$[^${]`)
	embeddedVariable = regexp.MustCompile(`\$\$|\$\{[A-Za-z_]\w*\}`)
)

// whole expands the word $NAME to zero or more arguments.
func (r commandReader) whole(c *command, name string) {
	value, known := r.env[name]
	switch {
	case known:
		words, _ := splitWith(value, func(text string) (string, int) { return text[1:2], 2 })
		for _, w := range words {
			c.add(w.text)
		}
	case variableName.MatchString(name):
		c.script = append(c.script, r.deferred(c, name))
		r.entry.remark("$%s is split at every space; if its value contains quotes, list the arguments explicitly", name)
	default:
		r.entry.remark("the argument $%s is dropped because systemd reads all of it as a variable name; use ${NAME}", name)
	}
}

// embedded expands ${NAME} and $$ within one argument.
func (r commandReader) embedded(c *command, arg string) {
	var script, literal strings.Builder
	end := 0
	for _, at := range embeddedVariable.FindAllStringIndex(arg, -1) {
		literal.WriteString(arg[end:at[0]])
		ref := arg[at[0]:at[1]]
		end = at[1]
		switch value, known := r.env[strings.Trim(ref, "${}")]; {
		case ref == "$$":
			literal.WriteByte('$')
		case known:
			literal.WriteString(value)
		default:
			script.WriteString(quotePart(literal.String()) + `"` + r.deferred(c, strings.Trim(ref, "${}")) + `"`)
			literal.Reset()
		}
	}
	if rest := literal.String() + arg[end:]; script.Len() == 0 {
		c.add(rest)
	} else {
		c.script = append(c.script, script.String()+quotePart(rest))
	}
}

// deferred leaves the expansion of a variable to the shell, and returns the reference. The run fails
// if the pod lacks the variable, because a command such as rm -r ${DIR}/ must not run without it.
func (r commandReader) deferred(c *command, name string) string {
	c.dynamic = true
	r.entry.remark("a shell reads $%s from the pod's environment at each run, so set the variable there, even if it is empty", name)
	return "${" + name + "?}"
}
