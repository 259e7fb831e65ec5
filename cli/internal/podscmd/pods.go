package podscmd

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// New returns the "pods" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "pods",
		Usage: "list the running pods",
		Description: `SKEW is the offset of the pod's clock from the backend's clock, as last reported by the pod. If the
backend has no clock, SKEW is the offset from the median of the pods' clocks.

STATE is one of:

- serving: the pod is claiming and running jobs.
- full: all of the pod's workers are busy.
- draining: the pod is shutting down.
- cordoned: the pod starts no runs until you run belfry maintenance uncordon.
- clock off: the pod claims nothing, because its clock is too far from the other pods' clocks.
- silent: the pod has sent no recent heartbeat.

"clock off" occurs only if the backend has no clock. When a pod stops sending heartbeats and its
session expires, the other pods remove it from the list. If no other pod is running, the expired pod
stays listed until another pod starts.

  belfry pods
  belfry pods --output json`,
		Flags: cmdutil.GlobalFlags(),
		Action: env.ClientAction(func(ctx context.Context, c *cli.Context, s client.Client) error {
			now, err := s.Now(ctx)
			if err != nil {
				return err
			}
			pods, err := s.Pods(ctx)
			if err != nil {
				return err
			}
			result := make([]output.Merged, len(pods))
			for i := range pods {
				result[i] = output.Merged{First: pods[i], Second: output.SkewMS{Skew: output.Milliseconds(pods[i].Skew)}}
			}
			return env.Print(c, result, func(w io.Writer) {
				labelled := slices.ContainsFunc(pods, func(p core.Pod) bool { return len(p.Labels) > 0 })
				cells := []any{"NAME", "SESSION", "STARTED", "VERSION", "RUNNING", "QUEUES", "HANDLERS", "SKEW", "STATE"}
				if labelled {
					cells = append(cells, "LABELS")
				}
				output.Row(w, cells...)
				for i := range pods {
					pod := &pods[i]
					cells := []any{
						pod.Name, pod.Session, explain.UTC(pod.Started), pod.Version, fmt.Sprintf("%d/%d", pod.Running, pod.Slots),
						strings.Join(pod.Queues, ","), strings.Join(pod.Handlers, ","), pod.Skew.Round(time.Millisecond), health.PodState(pod, now),
					}
					if labelled {
						cells = append(cells, labelText(pod.Labels))
					}
					output.Row(w, cells...)
				}
			})
		}),
	}
}

// labelText formats labels as sorted, comma-separated KEY=VALUE pairs.
func labelText(labels map[string]string) string {
	pairs := make([]string, 0, len(labels))
	for _, k := range slices.Sorted(maps.Keys(labels)) {
		pairs = append(pairs, k+"="+labels[k])
	}
	return strings.Join(pairs, ",")
}
