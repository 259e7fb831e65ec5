package core

import "slices"

// maxBehind limits how many overdue fire times of a cron schedule are counted for a JobStatus. It
// equals one week of a job that fires every minute.
const maxBehind = 10_080

// statusOf converts a decoded record to a JobStatus.
func statusOf(version uint64, sp *spec, st *state, now micros) JobStatus {
	js := JobStatus{Job: sp.Job, Version: version, Counts: st.Counts.public(len(st.Runs))}
	js.Defined = micros(sp.Rev).time() //nolint:gosec // revision numbers are timestamps; see nextRev
	if sp.Source != "" {
		js.Source = &Source{Name: sp.Source, Left: sp.RemovedAt.time()}
	}
	if sp.problem != nil {
		js.Problem = sp.problem.Error()
	}
	switch st.Mode {
	case modePaused:
		js.Paused = &Paused{Reason: st.PauseReason, Since: st.Since.time(), Until: st.Until.time()}
	case modeEnabled:
		if !sp.manual() {
			js.Next = st.Cursor.time()
		}
		js.Finished = st.Cursor == 0 && sp.problem == nil
		if len(st.Runs) > 0 && sp.Overlap != OverlapAllow && st.Cursor != 0 {
			_, js.Behind = sp.countDue(st.Cursor, now, maxBehind)
		}
	case modeDeleted:
		js.Deleted = true
	}
	for i := range st.Runs {
		js.Pending = append(js.Pending, runStatus(sp, &st.Runs[i], now))
	}
	for _, o := range st.Rollouts {
		for _, k := range o.offsets() {
			r := o.run(k)
			rs := runStatus(sp, &r, now)
			rs.Session = o.Pods[k]
			js.Pending = append(js.Pending, rs)
			js.Counts.Fires++
			js.Counts.Pending++
		}
	}
	js.PodFailure, js.Progress = podFailureOf(sp, st), progressOf(sp, st, now)
	js.LastSuccess, js.AwaitsMigration = st.lastSuccess().time(), st.Transit.waits() || st.Transit.holds(now)
	js.Fills, js.Downstream = backfillsOf(sp, st.Backfills), backlogOf(sp, st)
	for _, h := range slices.Backward(st.Audit) {
		js.Acts = append(js.Acts, Act{Time: h.At.time(), By: h.Actor, Did: h.Action, Fire: h.Fire.time()})
	}
	for i := range slices.Backward(st.Recent) {
		js.Recent = append(js.Recent, publicOutcome(sp, &st.Recent[i]))
	}
	return js
}

func backfillsOf(sp *spec, ranges []backfillRange) []Fill {
	var backfills []Fill
	for _, f := range ranges {
		backfills = append(backfills, Fill{Next: f.Next.time(), To: f.To.time(), Count: f.spec(sp).countFires(f.Next, f.To)})
	}
	return backfills
}

func runStatus(sp *spec, r *run, now micros) RunStatus {
	rs := RunStatus{Cancel: r.Cancel, Attempts: attemptsOf(r, noPod), Run: Run{
		Trigger: Trigger{Job: sp.ID, Fire: r.Fire.time()}, Nominal: r.Nominal.time(), Attempt: r.Attempt, Token: r.Token,
		Cause: r.Cause, Handler: sp.handler(), Queue: sp.queue(), Session: r.owner(), Claimed: r.At.time(),
		After: r.Origin.trigger(),
	}}
	due := sp.runDueAt(r)
	switch {
	case r.fresh():
		rs.State, rs.At = RunQueued, r.Due.time()
	case r.Claim == "":
		rs.State, rs.At = RunWaiting, r.Due.time()
	case now < due:
		rs.State, rs.At = RunClaimed, due.time()
	default:
		rs.State = RunStarted
	}
	return rs
}

// noPod is a pod name lookup that always returns "". The client fills in pod names later, with one
// read for the whole result.
func noPod(string) string { return "" }

func publicOutcome(sp *spec, r *recentOutcome) Outcome {
	o := Outcome{
		Trigger: Trigger{Job: sp.ID, Fire: r.Fire.time()}, Through: r.Through.time(), Count: max(r.Count, 1), Kind: r.Kind,
		Attempt: r.Attempt, Session: r.Session, Started: r.Start.time(), Ended: r.End.time(),
	}
	if sp.EveryPod != "" {
		o.Nominal = (r.Fire - r.Fire%millisecond).time()
	}
	return o
}

// attemptsOf converts the past attempts of r to public Attempts. The pod function returns the pod
// name for a session, or "" if the name is unknown.
func attemptsOf(r *run, pod func(session string) string) []Attempt {
	var list []Attempt
	for i := range r.PastAttempts {
		list = append(list, r.PastAttempts[i].public(pod))
	}
	return list
}

func (t *pastAttempt) public(pod func(session string) string) Attempt {
	return Attempt{
		Number: t.Attempt, Kind: t.Kind, Snoozed: t.Kind == snoozed, Pod: pod(t.Session), Session: t.Session, Started: t.Start.time(), Ended: t.End.time(),
		Error: t.Error, Output: t.Output, Retry: t.Next.time(),
	}
}
