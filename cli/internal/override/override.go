package override

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/explain"
)

// SetFlags returns the flags for [Set], after the command's own.
func SetFlags(own ...cli.Flag) []cli.Flag {
	return cmdutil.ChangeFlags(append(own,
		&cli.StringFlag{Name: "rate", Usage: "maximum `RATE` of starts on all pods together, such as 100/1m"},
		&cli.StringFlag{Name: "until", Usage: "end the override at `TIME`, which is an RFC 3339 timestamp or an offset from now such as +2h"},
		&cli.StringFlag{Name: "reason", Usage: "`TEXT` to show with the override and in the audit log"},
	)...)
}

// Set completes o from [SetFlags], stores it, and prints all overrides of its group or queue.
func Set(env *cmdutil.Env, c *cli.Context, o *core.Override) (err error) {
	o.Reason = c.String("reason")
	o.Until, err = cmdutil.TimeFlag(c, "until")
	if err != nil {
		return err
	}
	if err := cmdutil.SetText(c, "rate", &o.Rate); err != nil {
		return err
	}
	if c.IsSet("rate") && o.Rate.IsZero() {
		return cmdutil.Usagef("--rate allows no starts; use a value such as 100/1m, or remove a rate with the command \"clear\"")
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		reading, cancel := cmdutil.PollContext(ctx, c) // a slow read must not prevent the override
		defer cancel()
		raised := explain.RaiseWarnings(reading, s, o)
		if _, err := s.SetOverride(ctx, *o); err != nil {
			return cmdutil.WithFlagNames(c, err)
		}
		r, err := readResult(ctx, s, o.Group, o.Queue)
		if err != nil {
			return err
		}
		r.Warnings = append(explain.OverrideWarnings(o, r.Overrides), raised...)
		if warning := checkName(ctx, s, o); warning != "" && len(raised) == 0 { // an old value shows that the name is right
			r.Warnings = append(r.Warnings, warning)
		}
		return r.print(env, c)
	})
}

// checkName returns a warning if nothing uses the group or queue, because its name may be mistyped. The
// override is already stored, so a read that fails only omits the warning.
func checkName(ctx context.Context, s client.Client, o *core.Override) (warning string) {
	if o.Queue != "" {
		pods, err := s.Pods(ctx)
		if err != nil || slices.ContainsFunc(pods, func(p core.Pod) bool { return slices.Contains(p.Queues, o.Queue) }) {
			return ""
		}
		return "no pod serves the queue " + o.Queue + "; check the name with belfry pods"
	}
	list, err := s.Groups(ctx, admin.GroupQuery{Name: o.Group})
	if err != nil || slices.ContainsFunc(list.Groups, func(g admin.GroupBacklog) bool { return len(g.Queues) > 0 || g.Running > 0 }) {
		return ""
	}
	return "the group " + o.Group + " has no waiting task and no running attempt; check the name with belfry groups"
}

// Clear removes the selected overrides, and prints those that their group or queue still has.
func Clear(env *cmdutil.Env, c *cli.Context, filter core.OverrideFilter) error {
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		if err := s.ClearOverride(ctx, filter); err != nil {
			return err
		}
		r, err := readResult(ctx, s, filter.Group, filter.Queue)
		if err != nil {
			return err
		}
		return r.print(env, c)
	})
}

// A result is the state of a group or a queue after a change.
type result struct {
	Overrides []core.Override `json:"overrides"`
	Warnings  []string        `json:"warnings"`

	name string
}

func readResult(ctx context.Context, s client.Client, group, queue string) (*result, error) {
	m, err := s.Maintenance(ctx)
	if err != nil {
		return nil, fmt.Errorf("the change is stored, but its result is unknown: %w", err)
	}
	own := slices.DeleteFunc(m.Overrides, func(o core.Override) bool { return o.Group != group || o.Queue != queue })
	return &result{Overrides: append([]core.Override{}, own...), Warnings: []string{}, name: group + queue}, nil
}

func (r *result) print(env *cmdutil.Env, c *cli.Context) error {
	return env.Print(c, r, func(w io.Writer) {
		for i := range r.Overrides {
			fmt.Fprintln(w, output.Cell(explain.OverrideText(&r.Overrides[i])))
		}
		if len(r.Overrides) == 0 {
			fmt.Fprintln(w, output.Cell(r.name), "has no overrides now")
		}
		output.Warnings(w, r.Warnings...)
	})
}
