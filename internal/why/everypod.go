package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// worstRun picks the run to explain among the per-pod runs of one fire time. It returns the fire
// time of a failed run if there is one, and that of the first run otherwise.
func worstRun(job *core.JobStatus, fire time.Time) time.Time {
	fire = explain.Together(&job.Job, fire)
	for i := range job.Recent {
		if o := &job.Recent[i]; explain.Bad(o.Kind) && explain.Together(&job.Job, o.Fire).Equal(fire) {
			return o.Fire
		}
	}
	if p := job.PodFailure; p != nil && explain.Together(&job.Job, p.Latest.Fire).Equal(fire) {
		return p.Latest.Fire
	}
	return fire
}

// explainEveryPod adds the pods that run the job and the results of this fire time on the other
// pods.
func (f *Facts) explainEveryPod(e *Explanation) {
	text := "every pod" + strings.TrimPrefix(explain.PodsOf(&f.job.Job), "on every pod") + " runs this job"
	if f.run == nil && f.outcome == nil {
		var names []string
		for _, p := range f.ablePods() {
			if !p.Draining {
				names = append(names, p.Name)
			}
		}
		if len(names) > 0 {
			text += "; currently " + strings.Join(names, ", ")
		}
	}
	e.add("pods", "%s", text)
	if others := f.otherPodRuns(); len(others) > 0 {
		e.add("others", "%s", strings.Join(others, "\n"))
	}
}

// otherPodRuns returns one line for each other pod that has a run for the fire time.
func (f *Facts) otherPodRuns() []string {
	var lines []string
	at := explain.Together(&f.job.Job, f.fire)
	add := func(fire time.Time, pod, text string) {
		if !fire.Equal(f.fire) && explain.Together(&f.job.Job, fire).Equal(at) {
			lines = append(lines, fmt.Sprintf("%s: %s (%s)", cmp.Or(pod, "a pod that has left"), text, explain.Instant(fire)))
		}
	}
	for i := range f.job.Pending {
		r := &f.job.Pending[i]
		add(r.Fire, r.Pod, r.State.String())
	}
	for i := range f.job.Recent {
		o := &f.job.Recent[i]
		text := o.Kind.String()
		if explain.Bad(o.Kind) {
			text = explain.JoinNonEmpty(": ", text, explain.CauseOf(o))
		}
		add(o.Fire, o.Pod, text)
	}
	slices.Sort(lines)
	return lines
}
