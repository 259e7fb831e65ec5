package doctorcmd

import "github.com/belfry-io/belfry/core"

// checkProblems reports the problems that pods have published, such as an invalid job file.
func (d *diagnosis) checkProblems(pods []core.Pod) {
	for i := range pods {
		p := &pods[i]
		for _, problem := range p.Problems {
			d.add(severe, "pod "+p.Name+" ("+p.Session+")", problem, "correct the cause, which the pod's log names")
		}
	}
}
