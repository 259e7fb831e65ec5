package completion

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/calendarcmd"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdline"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/cli/internal/podcmd"
	"github.com/belfry-io/belfry/cli/internal/raftcmd"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/daysoff"
)

const (
	queryTimeout = time.Second // short, because the user is waiting at the prompt
	maxCandidate = 200         // maximum number of job IDs to suggest
)

// Complete prints the completions for the last element of words, one per line. A line holds the
// candidate, optionally followed by a tab and a description. Complete reports no errors, because
// the command line is incomplete and the shell would not display them.
func Complete(ctx context.Context, env *cmdutil.Env, commands []*cli.Command, words []string) {
	if len(words) == 0 {
		words = []string{""}
	}
	before, word := words[:len(words)-1], words[len(words)-1]
	for _, f := range candidates(ctx, env, commands, before, word) {
		if !strings.HasPrefix(f[0], word) {
			continue
		}
		if f[1] != "" {
			f[0] += "\t" + output.Cell(f[1])
		}
		fmt.Fprintln(env.Stdout, f[0])
	}
}

// flagValues returns the completions for the value of a flag.
func flagValues(ctx context.Context, env *cmdutil.Env, backend string, f cli.Flag, word string) [][2]string {
	switch f.Names()[0] {
	case "requires", "on-success", "on-failure", "on-end":
		return queryBackend(ctx, env, backendOrDefault(env, backend), func(ctx context.Context, s client.Client) [][2]string { return jobIDs(ctx, s, word) })
	case "days-off":
		return queryBackend(ctx, env, backendOrDefault(env, backend), calendarNames)
	}
	return staticFlagValues(f, "")
}

// candidates returns the completions for word as pairs of candidate and description.
func candidates(ctx context.Context, env *cmdutil.Env, commands []*cli.Command, before []string, word string) [][2]string {
	var command *cli.Command
	flags, backend := cmdutil.GlobalFlags(), ""
	var path []string
	arguments := 0
	for i := 0; i < len(before); i++ {
		w := before[i]
		switch {
		case w == "--":
			return nil // the remaining words belong to the job's program
		case len(w) > 1 && w[0] == '-':
			name, value, joined := strings.Cut(strings.TrimLeft(w, "-"), "=")
			f := cmdline.FindFlag(flags, name)
			if f != nil && !joined && !cmdline.IsBoolFlag(f) {
				if i++; i == len(before) {
					return flagValues(ctx, env, backend, f, word)
				}
				value = before[i]
			}
			if name == cmdutil.FlagBackend {
				backend = value
			}
		case len(commands) > 0 && cmdline.FindCommand(commands, w) != nil:
			command = cmdline.FindCommand(commands, w)
			path = append(path, command.Name)
			commands, flags = command.Subcommands, command.Flags
		default:
			arguments++
		}
	}
	backend = backendOrDefault(env, backend)
	switch {
	case strings.HasPrefix(word, "-"):
		if name, _, joined := strings.Cut(word, "="); joined {
			return staticFlagValues(cmdline.FindFlag(flags, strings.TrimLeft(name, "-")), name+"=")
		}
		return flagNames(flags)
	case len(commands) > 0 && arguments == 0:
		return commandNames(commands)
	case command != nil && takesJob(command, path) && (arguments == 0 || strings.HasSuffix(command.ArgsUsage, "...")),
		command != nil && takesTask(command) && (&core.Job{ID: word}).IsTask():
		return queryBackend(ctx, env, backend, func(ctx context.Context, s client.Client) [][2]string { return jobIDs(ctx, s, word) })
	case command != nil && takesCalendar(path) && arguments == 0:
		return queryBackend(ctx, env, backend, calendarNames)
	case command != nil && takesMember(command) && arguments == 0 && cmdutil.IsRaft(backend):
		return memberIDs(ctx, env, backend)
	}
	return nil
}

func commandNames(commands []*cli.Command) [][2]string {
	var names [][2]string
	for _, c := range commands {
		names = append(names, [2]string{c.Name, c.Usage})
	}
	return names
}

func flagNames(flags []cli.Flag) [][2]string {
	names := [][2]string{{"--help", "show help for the command"}}
	for _, f := range flags {
		usage := ""
		if doc, ok := f.(cli.DocGenerationFlag); ok {
			_, usage = cmdline.Placeholder(doc.GetUsage())
		}
		names = append(names, [2]string{"--" + f.Names()[0], usage})
	}
	return names
}

// staticFlagValues returns the values of a flag that has a fixed set of choices.
func staticFlagValues(f cli.Flag, prefix string) [][2]string {
	if f == nil {
		return nil
	}
	var values []string
	switch f.Names()[0] {
	case cmdutil.FlagOutput:
		values = []string{output.FormatTable, output.FormatJSON, output.FormatYAML}
	case cmdutil.FlagBackend:
		values = []string{"redis", "redis://", "rediss://", "etcd", "etcd://", "etcds://", cmdutil.BareRaft, "raft://"}
	case "outcome":
		for k := core.Succeeded; k <= core.SkippedOverlap; k++ {
			values = append(values, k.String())
		}
	case "state":
		values = enumValues(core.TaskFinished)[1:] // the zero state means any
	case "overlap":
		values = enumValues(core.OverlapReplace)
	case "misfire":
		values = enumValues(core.MisfireAll)
	case "recover":
		values = enumValues(core.RecoverAbandon)
	case "disconnect":
		values = enumValues(core.DisconnectStop)
	case "claim":
		values = enumValues(core.ClaimAt)
	case "on-rollback":
		values = []string{podcmd.RollbackStop, podcmd.RollbackAdopt}
	case "log-level":
		values = []string{"debug", "info", "warn", "error"}
	case "log-format":
		values = []string{"text", "json"}
	}
	var found [][2]string
	for _, v := range values {
		found = append(found, [2]string{prefix + v, ""})
	}
	return found
}

// enumValues returns the names of an enumeration's values from zero through last.
func enumValues[E interface {
	~uint8
	fmt.Stringer
}](last E) []string {
	var names []string
	for v := E(0); v <= last; v++ {
		names = append(names, v.String())
	}
	return names
}

// takesJob reports whether a command's arguments are the IDs of existing jobs.
func takesJob(c *cli.Command, path []string) bool {
	first, _, _ := strings.Cut(strings.TrimLeft(c.ArgsUsage, "["), " ")
	first = strings.TrimRight(first, ".]")
	return first == "JOB" || first == "ID" && !slices.Equal(path, []string{"job", "add"})
}

// takesTask reports whether a command's arguments are the IDs of tasks.
func takesTask(c *cli.Command) bool { return strings.Trim(c.ArgsUsage, "[].") == "TASK" }

// takesCalendar reports whether a command's first argument is a calendar name.
func takesCalendar(path []string) bool { return len(path) == 2 && path[0] == "calendar" }

// takesMember reports whether a command's argument is a member of a Raft cluster.
func takesMember(c *cli.Command) bool { return strings.Trim(c.ArgsUsage, "[]") == "MEMBER" }

// backendOrDefault returns named, or the value of BELFRY_BACKEND if named is empty.
func backendOrDefault(env *cmdutil.Env, named string) string {
	if named == "" {
		named, _ = env.LookupEnv(cmdutil.EnvBackend)
	}
	return named
}

// queryBackend connects to the backend and returns the completions from query. It returns nil on
// any error.
func queryBackend(ctx context.Context, env *cmdutil.Env, url string, query func(context.Context, client.Client) [][2]string) [][2]string {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if url == "" || cmdutil.IsMemory(url) {
		return nil
	}
	s, done, err := env.ConnectURL(ctx, url)
	if err != nil {
		return nil
	}
	defer done()
	return query(ctx, s)
}

// memberIDs returns the IDs of the Raft members, described by their addresses and roles.
func memberIDs(ctx context.Context, env *cmdutil.Env, url string) [][2]string {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	store, err := env.OpenAsClient(ctx, url)
	if err != nil {
		return nil
	}
	defer store.Close() //nolint:errcheck // no writes are pending
	r, ok := store.(raftcmd.Cluster)
	if !ok {
		return nil
	}
	status, err := r.Status(ctx)
	if err != nil {
		return nil
	}
	var ids [][2]string
	for _, m := range status.Members {
		ids = append(ids, [2]string{m.ID, m.Addr + ", " + raftcmd.Role(m, status.Leader)})
	}
	return ids
}

// calendarNames returns the names of all calendars, described by their remaining dates.
func calendarNames(ctx context.Context, s client.Client) [][2]string {
	all, today, err := calendarcmd.ReadAll(ctx, s)
	if err != nil {
		return nil
	}
	var names [][2]string
	for i := range all {
		names = append(names, [2]string{all[i].Name, daysoff.Since(all[i].Days, today).String()})
	}
	return names
}

// jobIDs returns the job IDs that start with prefix, described by their schedules. It includes
// tasks only if prefix is already part of a task's ID, because there may be millions of tasks.
func jobIDs(ctx context.Context, s client.Client, prefix string) [][2]string {
	var ids [][2]string
	for job, err := range s.Jobs(ctx, core.JobQuery{Prefix: prefix, Limit: maxCandidate, SkipTasks: !(&core.Job{ID: prefix}).IsTask()}) {
		if err != nil {
			break
		}
		ids = append(ids, [2]string{job.ID, job.Schedule.String()})
	}
	return ids
}
