package importer

import (
	"regexp"
	"strings"

	"github.com/belfry-io/belfry/cli/handlers"
)

// plainLine matches an absolute path with arguments in which a shell would only remove the quotes.
// Any other first word could be a built-in, a keyword or an assignment.
var plainLine = regexp.MustCompile(`^/[\pL\w/.+@-]+(?:[ \t](?:[\pL\w/.+@%,:= \t-]|'[^'\\]*'|"[^"\\$\x60]*")*)?$`)

// plainCommand returns the arguments of a command line that needs no shell, and nil for any other
// line. A pod with --exec-allow runs no shell.
func plainCommand(line string) []string {
	if !plainLine.MatchString(line) {
		return nil
	}
	words, _ := splitWords(line) // without backslashes, systemd and the shell split alike
	argv := make([]string, len(words))
	for i, w := range words {
		argv[i] = w.text
	}
	return argv
}

// remarkOnExecAllow names the jobs that a pod with --exec-allow rejects, whichever programs it
// allows.
func (r *Result) remarkOnExecAllow() {
	var rejected []string
	for i := range r.Entries {
		e := &r.Entries[i]
		var p handlers.ExecPayload
		if e.Lost != "" || e.Job.Payload.Decode(&p) != nil {
			continue
		}
		if p.Shell || len(p.Env) > 0 {
			rejected = append(rejected, e.Job.ID)
		}
	}
	if len(rejected) > 0 {
		r.Differs = append(r.Differs, "these jobs use a shell or set variables, so they fail on a pod with --exec-allow: "+
			strings.Join(rejected, ", ")+"; for such a pod, move the command and its variables into an allowed script, "+
			"name that script in argv, and remove shell and env from the payload")
	}
}
