package faults_test

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/test/internal/runlog"
)

// clockTolerance is how far a pod's estimate of the store's time may be ahead.
const clockTolerance = 20 * time.Millisecond

// A judge applies the guarantees to a nemesisLog.
type judge struct {
	*nemesisLog

	byTrigger map[core.Trigger]runlog.Run
	triggers  map[string][]core.Trigger // by job
	byName    map[string]*process
	isolated  map[*process][]period
	lost      map[core.Trigger]bool // runs that the store records as lost
	found     []string
}

func (h *nemesisLog) judge() *judge {
	j := &judge{
		nemesisLog: h, byTrigger: h.runs(), triggers: map[string][]core.Trigger{},
		byName: map[string]*process{}, isolated: map[*process][]period{}, lost: map[core.Trigger]bool{},
	}
	for trigger := range j.byTrigger {
		j.triggers[trigger.Job] = append(j.triggers[trigger.Job], trigger)
	}
	for _, p := range h.processes {
		j.byName[p.name] = p
		j.isolated[p] = append(h.isolations(p), p.impaired...)
	}
	for i := range h.incidents {
		if o := &h.incidents[i]; o.Kind == core.Lost {
			j.lost[o.Trigger] = true
		}
	}
	return j
}

func (j *judge) report(format string, args ...any) {
	j.found = append(j.found, fmt.Sprintf(format, args...))
}

// problems returns every violation of a guarantee.
func (h *nemesisLog) problems() []string {
	j := h.judge()
	j.checkCompleteness()
	for trigger, attempts := range j.byTrigger {
		j.checkAttempts(trigger, attempts)
	}
	j.checkLosses()
	j.checkTriggers()
	j.checkTiming()
	j.checkGroup()
	j.checkHolds()
	slices.Sort(j.found)
	return j.found
}

// unfinished returns the number of runs that have neither ended nor been lost with their pods.
func (h *nemesisLog) unfinished() int {
	j := h.judge()
	j.checkCompleteness()
	return len(j.found)
}

// mayLoseClaims reports whether other pods were entitled to take over a claim that p had during the
// given period.
func (j *judge) mayLoseClaims(p *process, claimed period) bool {
	if !p.exited.IsZero() && p.exited.Before(claimed.to) {
		return true
	}
	claimed.from = claimed.from.Add(-nemesisTTL)
	return slices.ContainsFunc(j.isolated[p], func(isolation period) bool { return isolation.overlap(claimed) > 0 })
}

// forbidsLoss returns the reason why the store must not record a run as lost, or "" if it may.
func (j *judge) forbidsLoss(o *core.Outcome) string {
	if !j.jobs[o.Job].atMostOnce && o.Attempt <= 3 {
		return "it had reruns left"
	}
	claimed := period{o.Fire, o.Ended}
	if attempts := j.byTrigger[o.Trigger]; len(attempts) > 0 {
		claimed.from = attempts[len(attempts)-1].Claimed
	}
	for _, p := range j.processes {
		if (p.name == o.Pod || p.opened(o.Session)) && j.mayLoseClaims(p, claimed) {
			return ""
		}
	}
	return "its pod was neither killed nor isolated"
}

// checkLosses checks that no run was declared lost without good reason, even if it ran to its end.
func (j *judge) checkLosses() {
	for i := range j.incidents {
		if o := &j.incidents[i]; o.Kind == core.Lost && j.forbidsLoss(o) != "" {
			j.report("%v was declared lost on %s at %s (%s), although %s", o.Trigger, o.Pod, clockTime(o.Ended), o.Reason, j.forbidsLoss(o))
		}
	}
}

// checkCompleteness checks that all acknowledged work, every fire time and every link of a chain
// ran to its end, unless it was lost with its pod.
func (j *judge) checkCompleteness() {
	done, followed := map[string]bool{}, map[core.Trigger]bool{}
	for trigger, attempts := range j.byTrigger {
		if attempts.Finished() || j.lost[trigger] {
			done[trigger.Job], followed[attempts[0].After] = true, true
		}
	}
	for trigger := range j.lost {
		done[trigger.Job] = true
	}
	for id, want := range j.jobs {
		j.checkTimingCompleteness(id, &want)
		if want.oneOff && !done[id] && (want.acknowledged || len(j.triggers[id]) > 0) {
			j.report("%s did not run to its end%s", id, j.recorded(id, time.Time{}))
		}
		for _, fire := range want.fires {
			switch trigger := (core.Trigger{Job: id, Fire: fire}); {
			case j.lost[trigger]:
			case !j.byTrigger[trigger].Finished():
				j.report("%v did not run to its end%s", trigger, j.recorded(id, fire))
			case want.downstream != "" && !followed[trigger]:
				j.report("%v did not trigger %s", trigger, want.downstream)
			}
		}
	}
}

// recorded describes the store's outcome for a fire time of a job, or for any fire time if fire is
// zero.
func (j *judge) recorded(id string, fire time.Time) string {
	for i := range j.incidents {
		if o := &j.incidents[i]; o.Job == id && (fire.IsZero() || fire.Equal(o.Fire) || fire.After(o.Fire) && !fire.After(o.Through)) {
			return fmt.Sprintf("; the store says %v (%s) on %s at %s", o.Kind, o.Reason, o.Pod, clockTime(o.Ended))
		}
	}
	return ""
}

// checkAttempts checks that a trigger did not start early, and ran again only with good reason.
func (j *judge) checkAttempts(trigger core.Trigger, attempts runlog.Run) {
	if early := trigger.Fire.Sub(attempts[0].Time); early > clockTolerance {
		j.report("%v started %v early", trigger, early)
	}
	rule := j.forbidsRerun
	if j.jobs[trigger.Job].atMostOnce {
		rule = runlog.AtMostOnce
	}
	j.found = append(j.found, attempts.Repeats(rule)...)
}

// forbidsRerun is the [runlog.RerunRule] for work that may be taken over.
func (j *judge) forbidsRerun(previous, next *runlog.Attempt) string {
	if j.mayLoseClaims(j.byName[previous.Pod], period{previous.Claimed, next.Time}) {
		return ""
	}
	return "the first pod was neither killed nor isolated"
}

// checkTriggers checks that nothing ran that was not requested.
func (j *judge) checkTriggers() {
	followed := map[core.Trigger]bool{}
	for id, triggers := range j.triggers {
		want, known := j.jobs[id]
		if !known || want.oneOff && len(triggers) > 1 {
			j.report("%s ran with the unexpected triggers %v", id, triggers)
		}
		for _, trigger := range triggers {
			upstream := j.byTrigger[trigger][0].After
			switch {
			case want.oneOff || !known:
			case want.interval != 0 || want.requires != nil: // see checkTiming
			case want.fires != nil:
				if !slices.ContainsFunc(want.fires, trigger.Fire.Equal) {
					j.report("%v is not in its job's schedule", trigger)
				}
			case followed[upstream] || !j.byTrigger[upstream].Finished():
				j.report("%v followed %v, which had not finished or was already followed", trigger, upstream)
			default:
				followed[upstream] = true
			}
		}
	}
}

// checkGroup checks the group's limit. A pod that is disconnected gives up its slots although its
// runs continue, so those runs do not count.
func (j *judge) checkGroup() {
	var runs []period
	disconnected := map[*process][]period{}
	for _, p := range j.processes {
		_, disconnected[p] = p.connectivity()
	}
	for trigger, attempts := range j.byTrigger {
		for _, a := range attempts {
			held := period{a.Claimed, a.Ended}
			if j.jobs[trigger.Job].grouped && !a.Ended.IsZero() && !slices.ContainsFunc(disconnected[j.byName[a.Pod]], func(p period) bool { return p.overlap(held) >= 0 }) {
				runs = append(runs, period{a.Time, a.Ended})
			}
		}
	}
	for _, run := range runs {
		running := 0
		for _, other := range runs {
			if !other.from.After(run.from) && other.to.After(run.from) {
				running++
			}
		}
		if running > groupLimit {
			j.report("%d runs of the group were in progress at %s", running, clockTime(run.from))
		}
	}
}

// checkHolds checks that no pod claimed a run between its confirmation of a hold and the hold's end.
func (j *judge) checkHolds() {
	for trigger, attempts := range j.byTrigger {
		for _, a := range attempts {
			for _, hold := range j.holds {
				if since, confirmed := hold.since[a.Pod]; confirmed && a.Claimed.After(since.Add(clockTolerance)) && a.Time.Before(hold.until) {
					j.report("%s claimed %v at %s, during a hold", a.Pod, trigger, clockTime(a.Claimed))
				}
			}
		}
	}
}

// summary returns the amount of work that the handlers did.
func (h *nemesisLog) summary() string {
	j := h.judge()
	starts := 0
	for attempts := range maps.Values(j.byTrigger) {
		starts += len(attempts)
	}
	return fmt.Sprintf("%d starts, %d reruns, %d runs lost with their pods, %s", starts, starts-len(j.byTrigger), len(j.lost), j.timingSummary())
}
