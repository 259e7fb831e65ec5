package health

import (
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// An UnservedClass describes jobs that need the same kind of pod, of which none is running.
type UnservedClass struct {
	Job             core.Job // only Queue, Handler and EveryPod are set
	Count           int      // scheduled jobs of the class that the survey does not hold; may be 0
	Problem, Remedy string
}

// UnservedClasses returns the classes in the census of v that no pod can run. v.Census must not be
// nil.
func UnservedClasses(v *core.Survey, now time.Time) []UnservedClass {
	var all []UnservedClass
	for i := range v.Census.Others {
		c := &v.Census.Others[i]
		class := UnservedClass{Job: core.Job{Queue: c.Queue, Handler: c.Handler, EveryPod: c.EveryPod}, Count: c.Waiting + c.Failing}
		if missing := UnservedJob(v.Pods, &class.Job, now).String(); c.Handler != "" && missing != "" {
			class.Problem, class.Remedy, _ = strings.Cut(missing, "; ")
			all = append(all, class)
		}
	}
	return all
}

// CensusAge describes how current the counts of a census are.
func CensusAge(c *core.Census, now time.Time) string {
	text := "the counts are lower bounds, because the first count of all jobs has not finished"
	if !c.Counted.IsZero() {
		text = "the counts are up to " + max(time.Second, now.Sub(c.Counted)).Round(time.Second).String() + " old"
	}
	if !c.Counting {
		text += ", and no pod is counting now"
	}
	return text
}
