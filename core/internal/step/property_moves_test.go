package step

import (
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A testMove is one action in a simulation. The first byte selects the action, and the other two are
// its arguments.
type testMove [3]byte

func movesOf(b []byte) []testMove {
	var list []testMove
	for ; len(b) >= len(testMove{}); b = b[len(testMove{}):] {
		list = append(list, testMove(b))
	}
	return list
}

// play applies the moves to a new cluster, within budget of simulated time. It then checks that all
// remaining runs end.
func play(moves []testMove, budget clock.Micros) (trace []string, err error) {
	return newCluster(budget).play(moves)
}

func (c *cluster) play(moves []testMove) (trace []string, err error) {
	for i, m := range moves {
		if err = c.move(m); err != nil {
			return c.trace, fmt.Errorf("move %d, %v: %w", i, m, err)
		}
	}
	if err = c.heal(len(moves)%3 == 0); err != nil {
		return c.trace, fmt.Errorf("healing: %w", err)
	}
	return c.trace, nil
}

func (c *cluster) move(m testMove) error {
	a, b := int(m[1]), int(m[2])
	i := a % testPods
	if c.sp == nil {
		return c.request(Event{Type: EventPut, Job: someJob(a, b, c.now)})
	}
	switch m[0] % 24 {
	case 0, 1, 2:
		c.pass(clock.Micros(1+a*b) * 40 * clock.Millisecond / 8)
	case 3:
		c.pass(clock.Micros(1+a) * clock.Second)
	case 4:
		if b%4 == 0 {
			c.pass(clock.Micros(1+a) * 2 * time1h)
		}
	case 5, 6, 7: // advance to about the record's due time
		if c.due > c.now && c.due-c.now < 2*time1h {
			c.pass(c.due - c.now + clock.Micros(b%3)*100*clock.Millisecond - 50*clock.Millisecond)
		}
		c.refresh(i)
		return c.podStep(i, nil, b%5, clock.Micros(b%2)*maxTestLead, false)
	case 8, 9:
		c.refresh(i)
		return c.podStep(i, nil, b%100, clock.Micros(b%6)*100*clock.Millisecond, b%7 == 0)
	case 10: // step a possibly stale copy
		return c.podStep(i, nil, 5, 0, false)
	case 11:
		c.refresh(i)
	case 12, 13, 14:
		return c.report(i, a, b)
	case 15:
		if claim := c.someRun(i, b); claim != "" {
			c.refresh(i)
			return c.podStep(i, []Event{{Type: EventClaimRenewed, Claim: claim}}, b%3, 0, false)
		}
	case 16:
		c.note("pod %d dies", i)
		c.open(i)
		if b%2 == 0 { // otherwise the pod only stalled, and still reports its runs
			c.forgetOldSessions(i)
		}
	case 17: // a completion is lost
		if claim := c.someRun(i, b); claim != "" {
			c.note("%s forgotten", claim)
			delete(c.held[ClaimOwner(claim)], claim)
		}
	default:
		return c.administer(int(m[0]%24), a, b)
	}
	return nil
}

const time1h = 60 * clock.Minute

// pass advances the clock by d, unless that would exceed the time budget.
func (c *cluster) pass(d clock.Micros) {
	if d < 0 || d > c.budget {
		return
	}
	c.budget -= d
	c.now += d
}

// forgetOldSessions discards the claims of pod i's earlier sessions, so that they report no
// results.
func (c *cluster) forgetOldSessions(i int) {
	for s := range c.held {
		if s[0] == byte('a'+i) && s != c.pods[i].session {
			clear(c.held[s])
		}
	}
}

// report ends one of pod i's runs. The run may belong to a session that has ended.
func (c *cluster) report(i, a, b int) error {
	claim := c.someRun(i, b)
	if claim == "" {
		return nil
	}
	r := c.st.ByClaim(claim)
	if r == nil {
		delete(c.held[ClaimOwner(claim)], claim)
		return nil
	}
	if c.now < c.sp.DueAt(r.Fire) {
		return nil // the run was claimed ahead and has not started
	}
	now := c.now + c.pods[i].skew
	kind := []jobtype.OutcomeKind{jobtype.Succeeded, jobtype.Succeeded, jobtype.Failed, jobtype.Failed, jobtype.TimedOut, jobtype.Cancelled}[b%6]
	ev := Event{Type: EventFinished, Claim: claim, Kind: kind, At: now - clock.Micros(a%4)*3*clock.Millisecond, Permanent: a%11 == 0, After: time.Duration(b%3) * time.Second}
	if ev.At < max(r.Fire, r.At) {
		ev.At = now
	}
	switch b % 13 {
	case 0:
		ev = Event{Type: EventReleased, Claim: claim}
	case 1:
		ev = Event{Type: EventReturned, Claim: claim}
	}
	c.refresh(i)
	return c.podStep(i, []Event{ev}, a%3, clock.Micros(a%2)*maxTestLead, false)
}

// administer sends the administrative request that typ selects.
func (c *cluster) administer(typ, a, b int) error {
	switch typ {
	case 18:
		j := c.sp.Job
		if b%2 == 0 {
			edit(&j, a, b/2, c.now)
		}
		if j.Validate() != nil {
			return nil //nolint:nilerr // such an edit never reaches the step
		}
		c.note("put %s max %d", j.FireSchedule(), j.MaxRuns)
		return c.request(Event{Type: EventPut, Job: &j})
	case 19:
		ev := Event{Type: EventPause, Reason: "test"}
		if b%2 == 0 {
			ev.Until = c.now + clock.Micros(1+a)*7*clock.Second
		}
		c.note("pause until %s", clockText(ev.Until))
		return c.request(ev)
	case 20:
		if b%4 == 0 {
			ev := Event{Type: EventSkip, Reason: "test"}
			if b%8 == 0 {
				ev.Until = c.now + clock.Micros(a)*7*clock.Second
			}
			c.note("skip until %s", clockText(ev.Until))
			return c.request(ev)
		}
		c.note("resume")
		return c.request(Event{Type: EventResume})
	case 21:
		if b%3 == 0 {
			c.note("delete")
			return c.request(Event{Type: EventDelete})
		}
		c.note("put again")
		return c.request(Event{Type: EventPut, Job: someJob(a, b, c.now)})
	case 22:
		if b%12 == 0 {
			c.note("end backfills")
			return c.request(Event{Type: EventEndBackfills})
		}
		if b%3 != 0 {
			c.note("run")
			return c.request(Event{Type: EventRunNow})
		}
		from := c.now - clock.Micros(a)*clock.Minute
		c.note("backfill from %s", clockText(from))
		return c.request(Event{Type: EventBackfill, From: from, To: from + clock.Micros(1+b)*clock.Second})
	default:
		if len(c.st.Runs) == 0 {
			return nil
		}
		fire := c.st.Runs[b%len(c.st.Runs)].Fire
		c.note("cancel %s", clockText(fire))
		return c.request(Event{Type: EventCancel, Fire: fire, Reason: "test"})
	}
}

// someJob derives a job definition from two random bytes.
func someJob(a, b int, now clock.Micros) *jobdef.Job {
	j := &jobdef.Job{
		ID: "job", Schedule: jobtype.Schedule(someSchedule(a, now)), Overlap: jobtype.Overlap(b % 4), Recover: jobtype.Recover(b / 4 % 3),
		Misfire: jobtype.Misfire{Mode: jobtype.MisfireMode(b / 8 % 3)}, Claim: jobtype.Claim(a / 8 % 3),
		Keep: 3,
	}
	if b&32 != 0 {
		j.Retry = jobtype.Retry{Max: 1 + a%3, Delay: time.Duration(1+b%20) * time.Second}
	}
	if b&64 != 0 {
		j.Misfire.After, j.Misfire.Limit = time.Duration(1+a%90)*time.Second, 1+a%5
	}
	if a&64 != 0 {
		j.MaxRuns = 1 + b%7
	}
	if a&128 != 0 {
		j.Jitter = time.Duration(b) * 100 * time.Millisecond
	}
	return j
}

func someSchedule(n int, now clock.Micros) schedule.Schedule {
	switch n % 8 {
	case 0:
		return schedule.Every(time.Second)
	case 1:
		return schedule.Every(5 * time.Second)
	case 2:
		return schedule.Every(700 * time.Millisecond)
	case 3:
		return schedule.Every(time.Minute)
	case 4:
		return schedule.Cron("*/7 * * * * *", "UTC")
	case 5:
		return schedule.Cron("* * * * *", "Europe/London")
	case 6:
		return schedule.At(now.Time().Truncate(time.Second).Add(3 * time.Second))
	}
	if n&32 != 0 {
		return schedule.Union(schedule.Every(40*time.Minute), schedule.Cron("*/15 9-11 * * *", "Europe/London"))
	}
	return schedule.Cron("0 */2 * * *", "Asia/Seoul")
}

// edit changes the setting of j that b selects.
func edit(j *jobdef.Job, a, b int, now clock.Micros) {
	switch b % 8 {
	case 0, 1:
		j.Schedule = jobtype.Schedule(someSchedule(a, now))
	case 2:
		j.Overlap = jobtype.Overlap(a % 4)
	case 3:
		j.MaxRuns = a % 20
	case 4:
		j.NotAfter = now.Time().Add(time.Duration(a) * time.Second)
	case 5:
		j.NotAfter, j.NotBefore = time.Time{}, now.Time().Add(time.Duration(a-100)*time.Second)
	case 6:
		j.Misfire.Mode, j.Recover = jobtype.MisfireMode(a%3), jobtype.Recover(a/3%3)
	default:
		j.Retry.Max, j.Priority = a%4, b%100
	}
}
