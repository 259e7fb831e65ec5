package evidence

import (
	"testing"
	"time"
)

// executionsAt returns one execution of the job "a" for each offset from base, in seconds.
func executionsAt(seconds ...int) []Execution {
	all := make([]Execution, len(seconds))
	for i, s := range seconds {
		fire := base.Add(time.Duration(s) * time.Second)
		all[i] = Execution{Job: "a", Fire: fire, Start: fire, End: fire.Add(time.Millisecond), Pod: "p", Session: "s", Attempt: 1, Token: uint64(i + 1)}
	}
	return all
}

// runOf returns a test run of 30 seconds in which the job "a" has the given schedule.
func runOf(schedule string) Run {
	return Run{ID: "r1", Started: base, Jobs: []Job{{Job: "a", Schedule: schedule, From: base, To: base.Add(30 * time.Second), Attempts: 1}}}
}

func TestAfterCompletion(t *testing.T) {
	run := runOf("every 5s after completion")
	withManual := executionsAt(0, 7, 8, 19)
	withManual[2].Nominal = withManual[2].Fire
	if rep := checkOf(t, withManual, run); !rep.OK() || rep.Low != 3 || rep.High != 4 {
		t.Errorf("valid log:\n%s", textOf(t, rep))
	}
	expectOnly(t, checkOf(t, executionsAt(0, 7, 10), run), CheckUnexpected)
	expectOnly(t, checkOf(t, executionsAt(0, 7, 31), run), CheckUnexpected)
	expectOnly(t, checkOf(t, executionsAt(0, 7, 7), run), CheckTwice)
	expectOnly(t, checkOf(t, nil, run), CheckMissing)
}

func TestUnion(t *testing.T) {
	run := runOf("every 10s; cron 20,25 * * * * * UTC") // base is 5 seconds after a full minute
	if rep := checkOf(t, executionsAt(5, 15, 20, 25), run); !rep.OK() {
		t.Errorf("valid log:\n%s", textOf(t, rep))
	}
	expectOnly(t, checkOf(t, executionsAt(5, 15, 25), run), CheckMissing)
	expectOnly(t, checkOf(t, executionsAt(5, 15, 15, 20, 25), run), CheckTwice)
}
