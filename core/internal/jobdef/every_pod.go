package jobdef

import (
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// AllPods is the value of [jobtype.Job.EveryPod] that selects pods regardless of their labels.
const AllPods = "all"

// podLabels parses [jobtype.Job.EveryPod] into the labels that a pod must have. It returns an empty map for
// AllPods.
func podLabels(text string) (map[string]string, error) {
	if strings.TrimSpace(text) == AllPods {
		return map[string]string{}, nil
	}
	labels := map[string]string{}
	for pair := range strings.SplitSeq(text, ",") {
		key, value, ok := strings.Cut(pair, "=")
		key = strings.TrimSpace(key)
		if !ok || key == "" {
			return nil, &storetype.FieldError{
				Field:   "every_pod",
				Problem: fmt.Sprintf("%q is not a key=value label", strings.TrimSpace(pair)),
				Remedy:  `use "all", or labels such as "disk=ssd, zone=a"`,
			}
		}
		labels[key] = strings.TrimSpace(value)
	}
	return labels, nil
}

// everyPod validates [jobtype.Job.EveryPod] and rejects policies that cannot be combined with it.
func (c *jobValidator) everyPod(job *Job) {
	if job.EveryPod == "" {
		return
	}
	labels, err := podLabels(job.EveryPod)
	c.Add(err)
	c.Labels("every_pod", labels)
	for _, f := range []struct {
		name  string
		given bool
		why   string
	}{
		{"group", job.Group != "", "a slot in a concurrency group covers only one run"},
		{"recover", job.Recover == jobtype.RecoverRerun, "one pod cannot take over another pod's run"},
		{"overlap", job.Overlap != jobtype.OverlapSkip && job.Overlap != jobtype.OverlapAllow, "only the policies skip and allow are supported"},
	} {
		if f.given {
			c.Field(f.name, "this field cannot be combined with every_pod: "+f.why, "remove it")
		}
	}
}

// MatchesPod reports whether a pod with the given labels satisfies [jobtype.Job.EveryPod].
func (j *Job) MatchesPod(pod map[string]string) bool {
	if j.EveryPod == "" {
		return true
	}
	labels, err := podLabels(j.EveryPod)
	for k, v := range labels {
		if has, ok := pod[k]; !ok || has != v {
			return false
		}
	}
	return err == nil
}
