package jobfile

import (
	"strings"
	"testing"
)

func decodeFields(fields string) (*File, error) {
	return Read("jobs.yaml", strings.NewReader("{id: j, schedule: every 1h, group: g, "+fields+"}"))
}

func TestZeroDoesNotSelectADefault(t *testing.T) {
	t.Parallel()
	for fields, name := range map[string]string{
		"retry: {delay: 0s}": "retry.delay", "retry: {cap: 0s}": "retry.cap", "retention: 0s": "retention",
		"misfire: {after: 0s}": "misfire.after", "misfire: {until: 0s}": "misfire.until", "misfire: {limit: 0}": "misfire.limit",
		"group_limit: 0": "group_limit", "max_runs: 0": "max_runs", "keep: 0": "keep",
	} {
		if _, err := decodeFields(fields); err == nil || !strings.Contains(err.Error(), "jobs.yaml:1: job j: "+name+": the value is zero; ") {
			t.Errorf("%s: got %v", fields, err)
		}
	}
	if _, err := decodeFields("keep: many"); err == nil || strings.Contains(err.Error(), "zero") {
		t.Errorf("an invalid value: got %v", err)
	}
	for fields, want := range map[string]float64{
		"retry: {jitter: 0}": -1, "retry: {jitter: 0.0}": -1, "retry: {jitter: -1}": -1, "retry: {jitter: 0.5}": 0.5,
		"retry: {jitter: null, delay: null}, keep: null, max_runs: null":     0,
		"retry: {max: 0}, timeout: 0s, jitter: 0s, priority: 0, revision: 0": 0,
	} {
		if read, err := decodeFields(fields); err != nil || read.Jobs[0].Retry.Jitter != want {
			t.Errorf("%s: got %+v, %v, want the jitter %v", fields, read, err, want)
		}
	}
}
