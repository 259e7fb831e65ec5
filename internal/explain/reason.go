package explain

import (
	"strings"

	"github.com/belfry-io/belfry/core"
)

// A ReasonKind classifies the text of a [Reason].
type ReasonKind uint8

// These are the kinds of reasons.
const (
	ReasonOther        ReasonKind = iota // no text, or one that a user may have written
	ReasonTooOld                         // the misfire policy found the fire time too old to run
	ReasonCycle                          // the jobs form a cycle
	ReasonJoinWindow                     // a join dropped a success that was too old for its time window
	ReasonJoinOverflow                   // a join dropped a success because too many were waiting
	ReasonNotSuccess                     // a join ignored an upstream run that did not succeed
	ReasonRolledBack                     // the store may have lost the claim in a rollback
)

// A Reason is the parsed form of [jobtype.Outcome.Reason], which the engine stores as English text.
type Reason struct {
	Kind     ReasonKind
	Upstream core.Trigger // the run that triggered a downstream run; zero for other runs
	Text     string       // the reason without the upstream run
}

const upstreamPrefix = "after "

// UpstreamReason returns the reason that the engine stores for a run that upstream has triggered.
func UpstreamReason(upstream core.Trigger) string { return upstreamPrefix + upstream.String() }

// ReasonOf parses the reason of an outcome. For a downstream run, the format is "after JOB@TIME",
// which is followed by ": TEXT" if the run was skipped.
func ReasonOf(o *core.Outcome) Reason {
	switch o.Reason {
	case "too old to run":
		return Reason{Kind: ReasonTooOld, Text: o.Reason}
	case "adopted after the store was rolled back":
		return Reason{Kind: ReasonRolledBack, Text: o.Reason}
	}
	rest, hasPrefix := strings.CutPrefix(o.Reason, upstreamPrefix)
	run, text, _ := strings.Cut(rest, ": ")
	upstream, valid := ParseTrigger(run)
	if !hasPrefix || !valid {
		return Reason{Text: o.Reason}
	}
	return Reason{Kind: downstreamSkipKind(text), Upstream: upstream, Text: text}
}

func downstreamSkipKind(text string) ReasonKind {
	switch {
	case strings.HasPrefix(text, "the jobs form a cycle"):
		return ReasonCycle
	case strings.HasPrefix(text, "no success of "):
		return ReasonJoinWindow
	case strings.HasPrefix(text, "still waiting for "):
		return ReasonJoinOverflow
	case strings.HasPrefix(text, "the job requires a success"):
		return ReasonNotSuccess
	}
	return ReasonOther
}
