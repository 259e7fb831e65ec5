package handlers

import (
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// CheckAllow returns an error if pattern is not a valid entry for [Exec.Allow].
func CheckAllow(pattern string) error {
	if _, err := filepath.Match(pattern, "/"); err != nil || !filepath.IsAbs(pattern) {
		return fmt.Errorf("%q is not a valid absolute path pattern; use a pattern such as /usr/local/bin/backup or /opt/jobs/*", pattern)
	}
	return nil
}

// checkAllowed enforces the payload restrictions that apply when [Exec.Allow] is set. It rejects
// shell scripts and environment variables whose value the job chooses, because both can make an
// allowed program run other code.
func (e *Exec) checkAllowed(p *ExecPayload) error {
	switch {
	case len(e.Allow) == 0:
		return nil
	case p.Shell:
		return payloadError("shell", "this pod does not allow shell commands", "install a script on the pod, and run that script")
	}
	for _, name := range slices.Sorted(maps.Keys(p.Env)) {
		secret := strings.Trim(p.Env[name], "${}")
		isLiteral := p.SecretsIn != nil && !slices.Contains(p.SecretsIn, "env."+name)
		if isLiteral || p.Secrets[secret] == "" || p.Env[name] != "${"+secret+"}" {
			return payloadError("env", name+" is not allowed on this pod", "set it to exactly one secret, such as ${pw}, or set it in a script on the pod")
		}
		if loadsCode(name) {
			return payloadError("env", name+" is not allowed on this pod because it can load code", "use another variable")
		}
	}
	return nil
}

// loadsCode reports whether loaders, shells or common interpreters use a variable to find code.
func loadsCode(name string) bool {
	return matchesAny([]string{
		"LD_*", "DYLD_*", "*PATH", "*HOME", "ENV", "BASH*", "SHELL*", "IFS", "PS4", "ZDOTDIR",
		"PYTHON*", "PERL*", "RUBYOPT", "RUBYLIB", "NODE_OPTIONS", "*JAVA*_OPTIONS",
	}, strings.ToUpper(name))
}

// confine rejects a program that [Exec.Allow] does not list. It also makes cmd run exactly the
// cleaned path that was checked, because the kernel resolves ".." after a symbolic link to a
// different directory.
func (e *Exec) confine(cmd *exec.Cmd) error {
	if len(e.Allow) == 0 {
		return nil
	}
	path := filepath.Clean(cmd.Path)
	if !filepath.IsAbs(path) || !matchesAny(e.Allow, path) {
		return payloadError("argv", cmd.Path+" is not allowed on this pod", "use one of "+strings.Join(e.Allow, ", "))
	}
	cmd.Path, cmd.Args[0] = path, filepath.Clean(cmd.Args[0])
	return nil
}

func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		ok, err := filepath.Match(pattern, name)
		return ok && err == nil
	})
}
