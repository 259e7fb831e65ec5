package maintenancecmd

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/explain"
)

// A target is the set of pods to which a new hold or cordon applies.
type target struct {
	admintype.HoldScope

	strict bool              // the holds also stop the monitoring jobs
	unsure map[string]string // by session, the names of the pods that may have runs and that are not draining
}

// busy reports whether the pod has a run to which the change applies.
func (t *target) busy(p *core.Pod) bool {
	if t.Queues != nil && !slices.Contains(t.Queues, "") {
		return slices.ContainsFunc(p.Finishing, t.Holds)
	}
	return len(p.Finishing) > 0 // Running includes the heartbeat job, and omits the notifier and its deliveries
}

// change makes a change, waits for the pods of t if that is not nil, and prints the new state.
func change(env *cmdutil.Env, c *cli.Context, t *target, act func(context.Context, client.Client) error) error {
	if c.IsSet("for") && !c.Bool("drain") {
		return cmdutil.Usagef("--for requires --drain; add --drain")
	}
	if slices.Contains(c.StringSlice("queue"), "") {
		return cmdutil.Usagef("--queue is empty; name a queue, or omit the flag for the whole fleet")
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		if err := act(ctx, s); err != nil {
			return cmdutil.WithFlagNames(c, err)
		}
		var failure error
		if t != nil {
			failure = t.await(ctx, env, c, s)
		}
		if failure == nil && c.Bool("drain") {
			fmt.Fprintln(env.Stderr, "drained: no runs are in progress")
		}
		if err := printStatus(ctx, env, c, s); err != nil {
			return err
		}
		return failure
	})
}

// undo ends a hold or a cordon, and prints the message done and the new state.
func undo(env *cmdutil.Env, c *cli.Context, done string, act func(context.Context, client.Client) error) error {
	return change(env, c, nil, func(ctx context.Context, s client.Client) error {
		err := act(ctx, s)
		if err == nil {
			fmt.Fprintln(env.Stderr, done)
		}
		return err
	})
}

// confirmTimeout is how long a command without --drain waits for the pods to confirm a change.
const confirmTimeout = 20 * time.Second

// settleTime is how long the pods must have been idle. A claim that was in flight when a pod confirmed the
// change appears only in its next heartbeat.
const settleTime = 1500 * time.Millisecond

// classify names the pods that the command must wait for, and those that have disappeared without
// finishing their runs.
func (t *target) classify(pods []core.Pod, drain bool) (waiting, gone []string) {
	before := t.unsure
	t.unsure = map[string]string{}
	for i := range pods {
		p := &pods[i]
		delete(before, p.Session)
		held := p.Held
		if t.strict { // the pod may still obey an earlier hold that was not strict
			held = p.HeldStrictly
		}
		applies, confirmed := t.Check(admintype.PodHolds{Name: p.Name, Queues: p.Queues, Held: held, Cordoned: p.Cordoned})
		switch {
		case !applies:
			continue
		case !confirmed:
			waiting = append(waiting, p.Name+" (has not confirmed)")
		case drain && t.busy(p):
			waiting = append(waiting, p.Name+" (has runs in progress)")
		}
		if !p.Draining && (!confirmed || t.busy(p)) {
			t.unsure[p.Session] = p.Name
		}
	}
	return waiting, slices.Sorted(maps.Values(before))
}

// await waits until the pods obey the change and, with --drain, until their runs have ended.
func (t *target) await(ctx context.Context, env *cmdutil.Env, c *cli.Context, s client.Client) error {
	drain, limit := c.Bool("drain"), confirmTimeout
	if drain {
		limit = c.Duration("for")
	}
	begin, reported := time.Now(), ""
	for lastBusy := begin; ; ctxtime.Sleep(ctx, 250*time.Millisecond) {
		pods, err := s.Pods(ctx)
		if err != nil {
			return err
		}
		waiting, gone := t.classify(pods, drain)
		if len(waiting) > 0 {
			lastBusy = time.Now()
		}
		switch text := output.Abbreviate(waiting); {
		case drain && len(gone) > 0:
			return fmt.Errorf("these pods have stopped responding, and their programs may still be running: %s; check their machines", output.Abbreviate(gone))
		case len(waiting) == 0:
			if !drain || time.Since(lastBusy) > settleTime {
				return nil
			}
		case limit > 0 && time.Since(begin) > limit:
			return fmt.Errorf("the change is stored, but after %v the command is still waiting for %s; see belfry pods", limit, text)
		case text != reported && time.Since(begin) > 3*time.Second:
			fmt.Fprintln(env.Stderr, "waiting for", explain.Printable(text))
			reported = text
		}
	}
}

func printStatus(ctx context.Context, env *cmdutil.Env, c *cli.Context, s client.Client) error {
	m, err := s.Maintenance(ctx)
	if err != nil {
		return err
	}
	pods, err := s.Pods(ctx)
	if err != nil {
		return err
	}
	status := struct {
		admin.Maintenance

		Warnings []string `json:"warnings"`
	}{m, []string{}}
	for _, h := range m.Holds {
		if h.Queue != "" && !slices.ContainsFunc(pods, func(p core.Pod) bool { return slices.Contains(p.Queues, h.Queue) }) {
			status.Warnings = append(status.Warnings, "no pod serves the queue "+h.Queue+"; check the name with belfry pods")
		}
	}
	if m.Incomplete {
		status.Warnings = append(status.Warnings, "the old backend keeps its holds and cordons until the migration brings them here; "+
			"run belfry maintenance status on that backend")
	}
	return env.Print(c, status, func(w io.Writer) {
		for i := range m.Holds {
			fmt.Fprintln(w, output.Cell(explain.HoldText(&m.Holds[i])))
		}
		for i := range m.Cordons {
			fmt.Fprintln(w, output.Cell(explain.CordonText(&m.Cordons[i])))
		}
		groupHeld := slices.ContainsFunc(m.Overrides, func(o core.Override) bool { return o.Hold })
		if len(m.Holds) > 0 {
			fmt.Fprintln(w, explain.HoldEffect)
		} else if len(m.Cordons) == 0 && !groupHeld && !m.Incomplete {
			fmt.Fprintln(w, "nothing is on hold")
		}
		for i := range m.Overrides {
			fmt.Fprintln(w, output.Cell(explain.OverrideText(&m.Overrides[i])))
		}
		output.Warnings(w, status.Warnings...)
	})
}
