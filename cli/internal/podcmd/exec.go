package podcmd

import (
	"path"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
)

func execFlags() []cli.Flag {
	return []cli.Flag{
		&cli.BoolFlag{Name: "no-exec", Usage: "disable the exec handler, so that jobs cannot run programs on this pod"},
		&cli.StringFlag{Name: "exec-allow", Usage: "comma-separated `LIST` of programs that jobs may run, such as /usr/local/bin/backup,/opt/jobs/*; by default, any program is allowed"},
		&cli.StringFlag{Name: "exec-env", Usage: "comma-separated `LIST` of environment variables that programs inherit from the pod, such as PATH,HOME,LC_*; by default, programs inherit all variables except BELFRY_*, those of --secret-allow and the pod's own credentials"},
		&cli.StringFlag{Name: "secret-allow", Usage: "comma-separated `LIST` of environment variables and files that payloads may reference as secrets, such as env:BACKUP_*,file:/run/secrets/*; programs do not inherit these variables; by default, no secrets are allowed"},
	}
}

// allowSecrets parses --secret-allow. The pod's operator, not the author of a job, decides which
// secrets a payload may read.
func (plan *podPlan) allowSecrets(c *cli.Context) error {
	plan.secrets = cmdutil.ParseList(c.String("secret-allow"))
	for _, source := range plan.secrets {
		if err := handlers.CheckSecret(source); err != nil {
			return cmdutil.Usagef("--secret-allow: %w", err)
		}
	}
	return nil
}

// limitEnviron reads --exec-env. An empty list means that programs inherit nothing.
func (plan *podPlan) limitEnviron(c *cli.Context) error {
	if c.IsSet("exec-env") {
		plan.inherit = append([]string{}, cmdutil.ParseList(c.String("exec-env"))...)
	}
	for _, pattern := range plan.inherit {
		if _, err := path.Match(pattern, ""); err != nil || strings.ContainsAny(pattern, "=:") {
			return cmdutil.Usagef("--exec-env: %q is not a variable name; write names such as PATH,HOME,LC_*", pattern)
		}
	}
	return nil
}

// inherited returns the variables of environ that programs inherit.
func (plan *podPlan) inherited(environ []string) []string {
	if plan.inherit == nil {
		return environ
	}
	return slices.DeleteFunc(slices.Clone(environ), func(kv string) bool {
		name, _, _ := strings.Cut(kv, "=")
		return !slices.ContainsFunc(plan.inherit, func(pattern string) bool {
			ok, err := path.Match(pattern, name)
			return ok && err == nil
		})
	})
}

// restrictExec parses --exec-env, --exec-allow and --no-exec. The pod's operator, not the author of
// a job, decides which programs may run.
func (plan *podPlan) restrictExec(c *cli.Context) error {
	if err := plan.limitEnviron(c); err != nil {
		return err
	}
	plan.allow = cmdutil.ParseList(c.String("exec-allow"))
	for _, pattern := range plan.allow {
		if err := handlers.CheckAllow(pattern); err != nil {
			return cmdutil.Usagef("--exec-allow: %w", err)
		}
	}
	if c.IsSet("exec-allow") && len(plan.allow) == 0 {
		return cmdutil.Usagef("--exec-allow is empty; use --no-exec to forbid all programs")
	}
	if !c.Bool("no-exec") {
		return nil
	}
	if c.IsSet("exec-allow") || slices.Contains(cmdutil.ParseList(c.String("handlers")), handlers.NameExec) {
		return cmdutil.Usagef("--no-exec cannot be combined with --exec-allow or \"--handlers exec\"; remove one of the conflicting flags")
	}
	plan.handlers = slices.DeleteFunc(plan.handlers, func(name string) bool { return name == handlers.NameExec })
	return nil
}

// credentials returns the variables through which the pod gets its own credentials, other than those
// that start with BELFRY_.
func (plan *podPlan) credentials(env *cmdutil.Env) []string {
	names := slices.Concat(plan.notifyVariables, []string{"OTEL_EXPORTER_OTLP_HEADERS", "OTEL_EXPORTER_OTLP_TRACES_HEADERS"})
	for _, name := range []string{"OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"} {
		if address, _ := env.LookupEnv(name); strings.Contains(address, "@") { // the URL has a login
			names = append(names, name)
		}
	}
	if env.ArchiveOptions().MetadataCredentials {
		names = append(names, "AWS_CONTAINER_AUTHORIZATION_TOKEN")
	}
	return names
}
