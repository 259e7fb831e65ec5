package importer

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/cli/handlers"
)

// setCommand sets the job's payload and timeout from a service unit.
func (u *unit) setCommand(e *Entry) {
	p := handlers.ExecPayload{Env: u.environment(e)}
	reader := commandReader{unit: u, entry: e, env: p.Env}
	start := reader.read("ExecStart")
	if len(start) == 0 {
		e.Lost = u.name + " has no ExecStart"
		return
	}
	commands := slices.Concat(reader.read("ExecStartPre"), start, reader.read("ExecStartPost"))
	p.Argv, p.Shell = program(commands)
	p.Dir = u.specifiers(e, strings.TrimPrefix(u.last("Service.WorkingDirectory"), "-"))
	if p.Dir == "~" {
		e.leaveOut("the service ran in its user's home directory; set WorkingDirectory to that directory's path")
	}
	e.requireDir(p.Dir, strings.Join(p.Argv, " "), "use absolute paths, or set WorkingDirectory")
	if e.Job.Timeout = u.timeout(e); e.Job.Timeout > 0 && len(commands) > 1 {
		e.remark("systemd applied the timeout to each command separately, but belfry applies it to all commands together")
	}
	e.remark("the command ran as %s; belfry runs it as the pod's user", cmp.Or(u.last("Service.User"), "the service manager's user, usually root"))
	e.setCommand(p)
}

var variableName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// environment returns the variables that the service sets itself.
func (u *unit) environment(e *Entry) map[string]string {
	env := make(map[string]string)
	for _, line := range u.all("Service.Environment") {
		words, closed := splitWords(line)
		if !closed {
			e.leaveOut("Environment has an unclosed quote")
		}
		for _, w := range words {
			name, value, ok := strings.Cut(u.specifiers(e, w.text), "=")
			if !ok || !variableName.MatchString(name) {
				e.remark("%q in Environment is not an assignment and is ignored, as in systemd", name)
				continue
			}
			env[name] = value
		}
	}
	if files := u.all("Service.EnvironmentFile"); len(files) > 0 {
		e.remark("the service read variables from %s; set them in the environment of the belfry pods, and pass passwords through the payload's secrets", strings.Join(files, ", "))
		if len(env) > 0 {
			e.remark("EnvironmentFile overrode Environment; if both set a variable, remove it from env in the payload, so that the pod's value applies")
		}
	}
	return env
}

// timeout returns the time limit for a whole run. For a oneshot service the limit is
// TimeoutStartSec, because systemd considers the service to be starting until it exits.
func (u *unit) timeout(e *Entry) time.Duration {
	switch kind := u.last("Service.Type"); kind {
	case "oneshot":
		return u.duration("Service.TimeoutStartSec")
	case "", "simple", "exec", "idle":
		if len(u.all("Service.ExecStartPost")) > 0 {
			e.remark("systemd ran ExecStartPost as soon as ExecStart had started, but belfry runs it after ExecStart succeeds")
		}
	default:
		e.remark("Type=%s is not imported; the program must stay in the foreground until its work is done", kind)
	}
	return u.duration("Service.RuntimeMaxSec")
}
