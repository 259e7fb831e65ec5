package evidence

import (
	"fmt"
	"slices"
	"time"
)

// checkTwice finds duplicate executions of a trigger. A retry, or a rerun after a pod died, may
// execute a trigger again with a higher attempt number. It is a violation to execute the same
// attempt twice or to exceed the job's attempt limit.
func checkTwice(s *jobLog) []Violation {
	var found []Violation
	for _, group := range s.groups(sameAttempt) {
		if n := len(group); n > 1 {
			found = append(found, s.violation(CheckTwice, fmt.Sprintf("executed %d times as attempt %d", n, group[0].Attempt), group...))
		}
		if s.plan != nil && s.plan.job.Attempts > 0 && group[0].Attempt > s.plan.job.Attempts {
			found = append(found, s.violation(CheckTwice, fmt.Sprintf("executed as attempt %d although this job is tried at most %d times", group[0].Attempt, s.plan.job.Attempts), group...))
		}
	}
	return found
}

// checkNear finds executions with an unexpected fire time that started close to another execution
// of the same job. This happens if two schedulers disagree on a job's fire time. Two scheduled fire
// times may start close together if the first was late, so such pairs are not reported.
func checkNear(s *jobLog, window time.Duration) []Violation {
	var found []Violation
	for i := range s.records {
		r := &s.records[i]
		if s.explained(r) {
			continue
		}
		for _, k := range [...]int{i - 1, i + 1} {
			if k < 0 || k >= len(s.records) {
				continue
			}
			other := &s.records[k]
			gap := other.Start.Sub(r.Start).Abs()
			if other.Fire.Equal(r.Fire) || gap > window {
				continue
			}
			if k > i && !s.explained(other) {
				continue // the pair is reported when the loop reaches other
			}
			found = append(found, s.violation(CheckNear, fmt.Sprintf("started %v from another execution, under a fire time of its own", gap), *r, *other))
			break
		}
	}
	return found
}

// checkMissing finds due fire times that have no execution. Each violation includes the executions
// before and after the gap.
func checkMissing(s *jobLog) []Violation {
	if s.plan == nil {
		return nil
	}
	groups := s.groups(sameTrigger)
	var found []Violation
	for _, fire := range s.plan.fires[:s.plan.due] {
		k, there := slices.BinarySearchFunc(groups, fire, func(g []Record, f time.Time) int { return g[0].Fire.Compare(f) })
		if there {
			continue
		}
		var around []Record
		if k > 0 {
			around = append(around, groups[k-1][0])
		}
		if k < len(groups) {
			around = append(around, groups[k][0])
		}
		v := s.violation(CheckMissing, "never executed; its neighbours:", around...)
		v.Fire = fire
		if len(around) == 0 {
			v.Detail = "never executed, nor was any other of this job"
		}
		found = append(found, v)
	}
	return found
}

// explain splits missing fire times into those that remain violations and those that an Account
// covers. It returns one Account for each covered fire time.
func explain(missing []Violation, accounts []Account) (left []Violation, accounted []Account) {
	for _, v := range missing {
		i := slices.IndexFunc(accounts, func(a Account) bool { return a.covers(v.Fire) })
		if i < 0 {
			left = append(left, v)
			continue
		}
		a := accounts[i]
		a.Fire, a.Through = v.Fire, time.Time{}
		accounted = append(accounted, a)
	}
	return left, accounted
}

// checkUnexpected finds executions whose job or fire time is not part of the test run.
func checkUnexpected(s *jobLog) []Violation {
	var found []Violation
	for i := range s.records {
		r := &s.records[i]
		if s.explained(r) && s.plan != nil {
			continue
		}
		detail := "the run does not list this job"
		if s.plan != nil {
			detail = s.plan.whyNot(r.Fire)
		}
		found = append(found, s.violation(CheckUnexpected, detail, *r))
	}
	return found
}

func (p *plan) whyNot(fire time.Time) string {
	switch {
	case fire.Before(p.job.From):
		return "this fire time is before the job's from, " + stamp(p.job.From)
	case fire.After(p.job.To):
		return "this fire time is after the job's to, " + stamp(p.job.To)
	case p.interval != 0:
		return fmt.Sprintf("this fire time is less than %v after the previous one", p.interval)
	}
	return fmt.Sprintf("schedule %q has no such fire time, and no nominal one is given", p.job.Schedule)
}

// checkEarly finds executions that started more than skew before their fire time.
func checkEarly(s *jobLog, skew time.Duration) []Violation {
	var found []Violation
	for i := range s.records {
		r := &s.records[i]
		if early := r.Fire.Sub(r.Start); early > skew {
			found = append(found, s.violation(CheckEarly, fmt.Sprintf("started %v before its fire time", early), *r))
		}
	}
	return found
}

// checkTokens checks that a job's fencing tokens increase in start order, that they increase
// between attempts of a trigger, and that no two executions share a token. It skips the duplicates
// that checkTwice reports.
func checkTokens(s *jobLog, skew time.Duration) []Violation {
	return slices.Concat(s.tokensOverStarts(skew), s.tokensOverAttempts(skew), s.tokensShared(skew))
}

func (s *jobLog) tokensOverStarts(skew time.Duration) []Violation {
	var found []Violation
	var top *Record // record with the greatest token among those that certainly started before r
	next := 0
	for i := range s.records {
		r := &s.records[i]
		for ; ordered(&s.records[next], r, skew); next++ {
			if top == nil || s.records[next].Token > top.Token {
				top = &s.records[next]
			}
		}
		if top != nil && r.Token <= top.Token && !sameAttempt(top, r) {
			found = append(found, s.violation(CheckTokens, fmt.Sprintf("token %d started after token %d", r.Token, top.Token), *top, *r))
		}
	}
	return found
}

// tokensOverAttempts checks consecutive attempts of a trigger whose start order tokensOverStarts
// cannot establish.
func (s *jobLog) tokensOverAttempts(skew time.Duration) []Violation {
	var found []Violation
	for _, group := range s.groups(sameTrigger) {
		for i := 1; i < len(group); i++ {
			a, b := &group[i-1], &group[i]
			if a.Attempt < b.Attempt && b.Token <= a.Token && !ordered(a, b, skew) {
				found = append(found, s.violation(CheckTokens, fmt.Sprintf("attempt %d has token %d, attempt %d has %d", a.Attempt, a.Token, b.Attempt, b.Token), *a, *b))
			}
		}
	}
	return found
}

func (s *jobLog) tokensShared(skew time.Duration) []Violation {
	var found []Violation
	holders := make(map[uint64]*Record, len(s.records))
	for i := range s.records {
		r := &s.records[i]
		first := holders[r.Token]
		if first == nil {
			holders[r.Token] = r
			continue
		}
		if first.Fire.Equal(r.Fire) || ordered(first, r, skew) {
			continue // covered by the checks on starts and attempts
		}
		found = append(found, s.violation(CheckTokens, fmt.Sprintf("two executions have token %d", r.Token), *first, *r))
	}
	return found
}

// ordered reports whether a certainly started before b, allowing for clock skew.
func ordered(a, b *Record, skew time.Duration) bool { return a.Start.Add(skew).Before(b.Start) }

func sameTrigger(a, b *Record) bool { return a.Fire.Equal(b.Fire) }

func sameAttempt(a, b *Record) bool { return sameTrigger(a, b) && a.Attempt == b.Attempt }

// violation returns a Violation for the trigger of the first record.
func (s *jobLog) violation(c CheckName, detail string, records ...Record) Violation {
	v := Violation{Check: c, Job: s.id, Detail: detail, Records: slices.Clone(records)}
	if len(records) > 0 {
		v.Fire = records[0].Fire
	}
	return v
}
