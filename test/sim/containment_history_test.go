//go:build belfrysim

package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const historyCalls = 16

// count returns the number of the tenant's calls that ended with the result in the period.
func (r *workloadRun) count(t *tenant, result callResult, from, to time.Duration) int {
	n := 0
	for _, c := range r.calls {
		if c.tenant == t && c.result == result && c.end > from && c.end <= to {
			n++
		}
	}
	return n
}

// history returns the crashes and an evenly spaced sample of the tenant's attempts.
func (r *workloadRun) history(t *tenant) string {
	var b strings.Builder
	for i, crash := range r.killed {
		if i == 0 || crash.at != r.killed[i-1].at {
			fmt.Fprintf(&b, "\n  %7.2f crash of pod", crash.at.Seconds())
		}
		fmt.Fprint(&b, " ", crash.pod)
	}
	calls := slices.DeleteFunc(slices.Clone(r.calls), func(c *workCall) bool { return c.tenant != t })
	step := 1 + len(calls)/historyCalls
	fmt.Fprintf(&b, "\n  %s had %d attempts, of which 1 in %d is shown:", t.name, len(calls), step)
	for i := 0; i < len(calls); i += step {
		c := calls[i]
		fmt.Fprintf(&b, "\n  %7.2f %s on pod %s: %s", c.start.Seconds(), c.run, c.pod, c.result)
		if c.result != callRunning {
			fmt.Fprintf(&b, " at %.2f", c.end.Seconds())
		}
	}
	return strings.TrimPrefix(b.String(), "\n")
}
