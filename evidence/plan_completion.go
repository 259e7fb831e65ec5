package evidence

import (
	"slices"
	"time"
)

// completionFires returns the fire times of a job with an "after completion" schedule. They are not
// known in advance, so it accepts each executed fire time that is in the job's range and at least
// one interval after the previous one. A job without any execution is expected to fire at From.
func completionFires(j *Job, interval time.Duration, records []Record) []time.Time {
	if len(records) == 0 {
		return []time.Time{j.From}
	}
	var executed []time.Time
	for i := range records {
		if r := &records[i]; r.Nominal.IsZero() && j.covers(r.Fire) {
			executed = append(executed, r.Fire)
		}
	}
	slices.SortFunc(executed, time.Time.Compare)
	var fires []time.Time
	for _, fire := range executed {
		if len(fires) == 0 || fire.Sub(fires[len(fires)-1]) >= interval {
			fires = append(fires, fire)
		}
	}
	return fires
}
