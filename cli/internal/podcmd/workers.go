package podcmd

import (
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
)

// shareWorkers reads the flags that divide the pod's workers.
func (plan *podPlan) shareWorkers(c *cli.Context) (err error) {
	options := &plan.options
	options.ReservedWorkers = c.Int("reserved-workers")
	if n := options.ReservedWorkers; n < 0 || n >= options.Concurrency {
		return cmdutil.Usagef("--reserved-workers: %d is out of range; use 0 to %d, or raise --concurrency", n, options.Concurrency-1)
	}
	if options.QueueWeights, err = plan.numbersByQueue(c, "queue-weights", 1000); err != nil {
		return err
	}
	options.QueueLimits, err = plan.numbersByQueue(c, "queue-limits", 100_000)
	return err
}

// numbersByQueue parses a flag with a value such as "mail=3,reports=1".
func (plan *podPlan) numbersByQueue(c *cli.Context, flag string, most int) (map[string]int, error) {
	numbers := map[string]int{}
	for _, item := range cmdutil.ParseList(c.String(flag)) {
		queue, text, _ := strings.Cut(item, "=")
		n, err := strconv.Atoi(text)
		switch {
		case err != nil || n < 1 || n > most:
			return nil, cmdutil.Usagef("--%s: %q is invalid; use QUEUE=NUMBER with a number from 1 to %d", flag, item, most)
		case !slices.Contains(plan.options.Queues, queue):
			return nil, cmdutil.Usagef("--%s: the pod does not serve the queue %q; add it to --queues", flag, queue)
		case numbers[queue] != 0:
			return nil, cmdutil.Usagef("--%s: the queue %q appears twice; remove one of its values", flag, queue)
		}
		numbers[queue] = n
	}
	return numbers, nil
}
