package handlers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// ExecPayload is the payload of the exec handler. It specifies the program to run.
type ExecPayload struct {
	// Argv holds the program and its arguments. The arguments are passed without shell expansion.
	//
	// If the Shell field is true, Argv[0] is the text of a script for /bin/sh. The script receives
	// the remaining elements as $1, $2 and so on.
	//
	// An argument that is exactly ${params.NAME} becomes the value of one of the job's parameters.
	Argv []string `json:"argv"`

	Shell bool              `json:"shell,omitempty"`
	Dir   string            `json:"dir,omitempty"`   // working directory; defaults to the pod's
	Env   map[string]string `json:"env,omitempty"`   // added to the pod's environment; a PATH here is also used to find the program
	Stdin string            `json:"stdin,omitempty"` // standard input; empty by default

	// Secrets maps the name of each secret to its source on the pod, such as {"pw":
	// "env:PGPASSWORD"} or {"pw": "file:/run/secrets/pg"}. To use the secret named "pw", write
	// "${pw}" as the whole value of one variable in Env.
	Secrets map[string]string `json:"secrets,omitempty"`

	// SecretsIn lists the fields in which references to secrets are replaced, such as "env.DB_URL" or
	// "stdin". All other fields are literal. It is required if a reference appears more than once, or
	// anywhere but as the whole value of a variable, so set it if the payload has text from users.
	SecretsIn []string `json:"secrets_in,omitzero"`
}

// Exec is the handler that runs external programs.
type Exec struct {
	// Environ is the environment that programs inherit, as "K=V" strings. They inherit neither the
	// variables whose names start with BELFRY_, nor those that the Secrets field lists.
	Environ []string

	// Allow is the list of programs that jobs may run. Each entry is an absolute path and may
	// contain "*" wildcards. If the list is empty, jobs may run any program.
	//
	// If the list is not empty, two more restrictions apply:
	//
	//   - Jobs cannot use a shell.
	//   - If a job sets an environment variable, the value must be a reference to a secret, such as
	//     "${pw}".
	//
	// The list does not restrict a program's arguments. Allowing an interpreter such as Python
	// therefore lets jobs run any code.
	Allow []string

	// Secrets controls which secrets jobs may use. If it is nil, jobs cannot use secrets.
	Secrets *Secrets

	// Grace is how long a program may take to exit after SIGTERM. After that time, the program and
	// its children are killed.
	//
	// The default is 3s. A pod waits only a limited time for a cancelled handler, and the default
	// ends the program within that time.
	Grace time.Duration

	// Stopping is an optional channel that tells the handler that the pod is shutting down. Close
	// the channel when the pod receives a stop signal.
	//
	// Some service managers send the stop signal to both the pod and its child processes, so the
	// signal can kill a job's program. Closing the channel lets the handler report that run as
	// interrupted instead of failed.
	Stopping <-chan struct{}
}

const defaultGrace = 3 * time.Second

// Run starts the payload's program and waits for it to exit. Run returns an error if the exit code
// is not zero. The program's stdout and stderr are saved as the run's output.
//
// The program receives these environment variables:
//
//   - BELFRY_JOB, BELFRY_FIRE, BELFRY_NOMINAL, BELFRY_ATTEMPT and BELFRY_TRIGGER describe the run.
//   - BELFRY_FENCING_TOKEN is [core.Run.Token].
//   - BELFRY_IDEMPOTENCY_KEY is [core.Run.IdempotencyKey].
//   - BELFRY_AFTER is set if another job triggered the run.
//   - BELFRY_LAST_SUCCESS is the fire time of the last successful run, if there is one.
//   - BELFRY_PARAM_NAME is the value of the parameter "name" (see [jobtype.Job.Params]).
//   - TRACEPARENT is set if the run is part of a trace.
//
// Three events can stop the program early:
//
//   - The context is done. Run sends SIGTERM to the program and its children, and sends SIGKILL
//     after the grace period ([Exec.Grace]).
//   - A stop signal kills the program while the pod is shutting down. Run returns an error that
//     wraps [core.ErrInterrupted].
//   - The pod dies. Except on Windows, a watchdog process then kills the program and its children.
func (e *Exec) Run(ctx context.Context, run core.Run) error {
	if err := checkSecretFields(NameExec, &run); err != nil {
		return err
	}
	var p ExecPayload
	if err := decode(run, &p); err != nil {
		return err
	}
	if err := p.check(exists); err != nil {
		return err
	}
	if err := p.bind(&run, classOfValue); err != nil {
		return err
	}
	if err := e.checkAllowed(&p); err != nil {
		return err
	}
	secrets, err := e.Secrets.read(p.Secrets)
	if err != nil {
		return err
	}
	if err := p.fill(secrets); err != nil {
		return err
	}
	forms := secrets.forms()
	return redactError(e.runProgram(ctx, run, &p, forms), forms)
}

// fill substitutes secrets into Env and Stdin. It does not substitute them into Argv, because every
// user on the machine can see a program's arguments.
func (p *ExecPayload) fill(secrets *runSecrets) error {
	secrets.fields = p.SecretsIn
	p.Env = secrets.fillAll("env", p.Env)
	p.Stdin = secrets.fill("stdin", p.Stdin)
	if err := secrets.unused("as a value in env", "env.NAME or stdin"); err != nil {
		return err
	}
	return p.checkNUL()
}

// runProgram runs the program and masks the secrets in its output.
func (e *Exec) runProgram(ctx context.Context, run core.Run, p *ExecPayload, secrets []string) error {
	cmd, err := p.command(append(e.environ(run, p.Env), traceOf(ctx)...))
	if err != nil {
		return fmt.Errorf("exec %s: %w", p.Argv[0], err)
	}
	if err := e.confine(cmd); err != nil {
		return err
	}
	if p.Stdin != "" {
		cmd.Stdin = strings.NewReader(p.Stdin)
	}
	out := &tailWriter{to: run.Output()}
	clean := newRedactor(out, secrets)
	err = runSession(ctx, cmd, clean, cmp.Or(e.Grace, defaultGrace))
	_ = clean.Close() // writes to a run's output never fail
	switch {
	case err == nil:
		if text := out.String(); text != "" { // the pod itself logs the output of a failure
			run.Logger().DebugContext(ctx, "program succeeded", slog.String("output", text))
		}
		return nil
	case errors.Is(err, errStopped):
		return fmt.Errorf("exec %s: %w: %w", cmd.Path, err, context.Cause(ctx))
	case endedBySignal(err) && e.isStopping(ctx):
		return fmt.Errorf("exec %s: %w: %w", cmd.Path, err, core.ErrInterrupted)
	}
	return fmt.Errorf("exec %s: %w", cmd.Path, err)
}

// command returns the command that runs the payload's program with the environment env.
func (p *ExecPayload) command(env []string) (*exec.Cmd, error) {
	cmd := &exec.Cmd{Path: p.Argv[0], Args: p.Argv, Dir: p.Dir, Env: env}
	if p.Shell && runtime.GOOS == "windows" {
		return nil, payloadError("shell", "this option is not supported on Windows", `name the shell in argv, such as ["cmd", "/c", "dir"]`)
	}
	if p.Shell {
		cmd.Path, cmd.Args = "/bin/sh", append([]string{"/bin/sh", "-c", p.Argv[0], "sh"}, p.Argv[1:]...)
		return cmd, nil
	}
	path, err := findProgram(p.Argv[0], env)
	cmd.Path = path
	return cmd, err
}

// signalDelay is how long to wait for the pod to receive a stop signal that has already ended a
// program.
const signalDelay = time.Second

// isStopping reports whether the pod is stopping or starts to stop within signalDelay.
func (e *Exec) isStopping(ctx context.Context) bool {
	late := time.NewTimer(signalDelay)
	defer late.Stop()
	select {
	case <-e.Stopping:
		return true
	case <-ctx.Done():
	case <-late.C:
	}
	return false
}

func (p *ExecPayload) check(isProgram func(string) bool) error {
	if len(p.Argv) == 0 || p.Argv[0] == "" {
		return payloadError("argv", "the list is empty", `write the program and its arguments, such as ["ls", "-l"]`)
	}
	if !p.Shell && len(p.Argv) == 1 && strings.ContainsAny(p.Argv[0], " |&;<>$") && !isProgram(p.Argv[0]) {
		return payloadError("argv", fmt.Sprintf("%q looks like a command line", p.Argv[0]), `write each argument as a separate element, or add "shell": true`)
	}
	for i, arg := range p.Argv { // a shell would expand the name to nothing, and the run would have no token
		if readsRemovedToken.MatchString(arg) && !strings.Contains(arg, "BELFRY_FENCING_TOKEN") {
			return payloadError("argv."+strconv.Itoa(i), "the variable BELFRY_TOKEN no longer exists", "use BELFRY_FENCING_TOKEN")
		}
	}
	return p.checkNUL()
}

var readsRemovedToken = regexp.MustCompile(`\$\{?BELFRY_TOKEN\b`)

func exists(path string) bool {
	_, err := exec.LookPath(path)
	return err == nil
}

// checkNUL rejects arguments, directories and variables that the operating system cannot pass to a
// program, such as those with NUL bytes.
func (p *ExecPayload) checkNUL() error {
	for i, arg := range p.Argv {
		if strings.ContainsRune(arg, 0) {
			return payloadError("argv."+strconv.Itoa(i), "the argument has a NUL byte", "pass binary data through stdin")
		}
	}
	if strings.ContainsRune(p.Dir, 0) {
		return payloadError("dir", "the path has a NUL byte", "remove that byte")
	}
	for k, v := range p.Env {
		if k == "" || strings.ContainsAny(k, "=\x00") || strings.ContainsRune(v, 0) {
			return payloadError("env", fmt.Sprintf("%q cannot be set", k), `a name must not contain "=", and a value must not contain a NUL byte`)
		}
	}
	return nil
}

func (e *Exec) environ(run core.Run, extra map[string]string) []string {
	env := slices.DeleteFunc(slices.Clone(e.Environ), func(kv string) bool {
		name, _, _ := strings.Cut(kv, "=")
		return e.Secrets.withholds(name)
	})
	for k, v := range extra {
		env = append(env, k+"="+v)
	}
	env = append(env, paramVariables(&run)...)
	if run.After.Job != "" {
		env = append(env, "BELFRY_AFTER="+run.After.String())
	}
	if !run.LastSuccess.IsZero() {
		env = append(env, "BELFRY_LAST_SUCCESS="+run.LastSuccess.UTC().Format(time.RFC3339Nano))
	}
	return append(env,
		"BELFRY_JOB="+run.Job,
		"BELFRY_FIRE="+run.Fire.UTC().Format(time.RFC3339Nano),
		"BELFRY_NOMINAL="+nominal(&run),
		"BELFRY_ATTEMPT="+strconv.Itoa(run.Attempt),
		"BELFRY_FENCING_TOKEN="+strconv.FormatUint(run.Token, 10),
		"BELFRY_TRIGGER="+run.String(),
		"BELFRY_IDEMPOTENCY_KEY="+run.IdempotencyKey(),
	)
}
