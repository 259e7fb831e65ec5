package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

const (
	slowRoundTrip   = 100 * time.Millisecond // noticeably delays claims and starts
	severeRoundTrip = time.Second            // delays heartbeats enough to endanger sessions
)

// A Probe holds what a client has measured on its own connection to the store.
type Probe struct {
	RoundTrip time.Duration
	Skew      time.Duration // the client's clock minus the store's
}

// ApplyProbe returns the problems that only the client can see. If the store's clock has jumped forward,
// running pods use their own clocks, so it also sets c.Now from the client's clock.
func (c *Cluster) ApplyProbe(probe Probe) (found []Problem) {
	add := func(severity Severity, subject, cause, remedy string) {
		found = append(found, Problem{Kind: Connection, Severity: severity, Subject: subject, Cause: cause, Remedy: Advise(remedy)})
	}

	const moveCloser = "check the network and the load on the backend, and run the pods close to the backend"
	switch trip := explain.Round(probe.RoundTrip); {
	case probe.RoundTrip >= severeRoundTrip:
		add(Severe, "round trip", fmt.Sprintf("a request takes %v, which delays heartbeats and can cause sessions to expire", trip), moveCloser)
	case probe.RoundTrip >= slowRoundTrip:
		add(Notice, "round trip", fmt.Sprintf("a request takes %v, which delays claims and the start of runs", trip), moveCloser)
	}

	here := c.Now.Add(probe.Skew)
	agrees := func(p core.Pod) bool { return here.Sub(p.Beat).Abs() <= Silence }
	switch off := explain.Round(probe.Skew.Abs()); {
	case probe.Skew < -MaxSkew && slices.ContainsFunc(c.Pods, agrees):
		c.Now = here
		add(Severe, "clock", fmt.Sprintf("the backend's clock is %v ahead of the pods and this machine; running pods use their own clocks, "+
			"but a new pod would use the backend's clock and process fire times early", off),
			"synchronize the clock of the backend's machine with NTP, and do not start any pod until then")
	case probe.Skew.Abs() > MaxSkew:
		add(Notice, "clock", fmt.Sprintf("this machine's clock is off by %v, and so are relative times such as +2h that you enter here", off),
			"synchronize this machine's clock with NTP")
	}
	return found
}
