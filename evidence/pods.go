package evidence

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// A sessionActivity summarizes what the log shows about one session of a pod.
type sessionActivity struct {
	Session

	announced  bool // an account file gives the session's host and process
	last       time.Time
	executions int
	idle       *IdleFile
}

// collectSessions combines the executions, idle files and Session records into one summary per
// session.
func collectSessions(sessions []Session, records []Record, idle []IdleFile) []*sessionActivity {
	type key struct{ pod, session string }
	announced, byFile := make(map[key]Session), sessionsByFile(sessions)
	for _, s := range sessions {
		announced[key{s.Pod, s.Session}] = s
	}
	activity := make(map[key]*sessionActivity)
	for i := range records {
		r := &records[i]
		k := key{r.Pod, r.Session}
		l := activity[k]
		if l == nil {
			l = &sessionActivity{Session: Session{Pod: r.Pod, Session: r.Session, Opened: r.Start}}
			if s, ok := announced[k]; ok {
				l.Session, l.announced = s, true
			}
			activity[k] = l
		}
		l.executions++
		if r.Start.Before(l.Opened) {
			l.Opened = r.Start
		}
		if r.End.After(l.last) {
			l.last = r.End
		}
	}
	all := slices.Collect(maps.Values(activity))
	for i := range idle {
		f := &idle[i]
		s, ok := byFile[f.File]
		if !ok {
			s = Session{Pod: f.pod(), Session: f.File, Opened: f.Opened}
		}
		all = append(all, &sessionActivity{Session: s, announced: ok, last: s.Opened, idle: f})
	}
	slices.SortFunc(all, func(a, b *sessionActivity) int {
		return cmp.Or(cmp.Compare(a.Pod, b.Pod), a.Opened.Compare(b.Opened), cmp.Compare(a.Session.Session, b.Session.Session))
	})
	return all
}

// podsOf groups sessions by pod. Sessions with the same pod name and host belong to one pod if they
// share a process or do not overlap in time. A session with an unknown host counts as a separate
// pod.
func podsOf(activity []*sessionActivity) [][]*sessionActivity {
	var pods [][]*sessionActivity
	for _, l := range activity {
		i := slices.IndexFunc(pods, func(p []*sessionActivity) bool {
			before := p[len(p)-1]
			return l.announced && before.announced && l.Pod == before.Pod && l.Host == before.Host &&
				(l.Process == before.Process || before.last.Before(l.Opened))
		})
		if i < 0 {
			pods = append(pods, []*sessionActivity{l})
		} else {
			pods[i] = append(pods[i], l)
		}
	}
	return pods
}

// checkPods counts executions by pod name, which replicas may share, and checks that every pod took
// part.
func (rep *Report) checkPods(run *Run, sessions []Session, records []Record, idle []IdleFile) {
	activity := collectSessions(sessions, records, idle)
	rep.Sessions = len(activity)
	names := make(map[string]*PodReport)
	for _, l := range activity {
		if l.executions == 0 {
			continue
		}
		p := names[l.Pod]
		if p == nil {
			p = &PodReport{Pod: l.Pod}
			names[l.Pod] = p
		}
		p.Executions += l.executions
		p.Sessions++
	}
	for _, pod := range podsOf(activity) {
		rep.PodCount++
		if slices.ContainsFunc(pod, func(l *sessionActivity) bool { return l.executions > 0 }) {
			names[pod[0].Pod].Replicas++
		} else {
			rep.Idle = append(rep.Idle, *pod[0].idle)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		rep.Pods = append(rep.Pods, *names[name])
	}
	rep.checkSpread(run, records)
}
