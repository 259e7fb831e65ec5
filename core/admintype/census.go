package admintype

import "github.com/belfry-io/belfry/core/jobtype"

// A JobCount counts jobs that need the same kind of pod. If there are many different handlers,
// further jobs are counted together, with an empty Handler.
type JobCount struct {
	Queue    string `json:"q,omitempty"`
	Handler  string `json:"h,omitempty"`
	EveryPod string `json:"e,omitempty"`

	Failing  int `json:"failing,omitempty"`
	Paused   int `json:"paused,omitempty"`
	Finished int `json:"finished,omitempty"`
	Manual   int `json:"manual,omitempty"`  // jobs that run only on request
	Waiting  int `json:"waiting,omitempty"` // all other jobs
}

// A GroupCount describes the jobs of one group.
type GroupCount struct {
	Jobs  int          `json:"jobs"`
	Limit int          `json:"limit"`         // lowest concurrency limit among the jobs
	Rate  jobtype.Rate `json:"rate,omitzero"` // lowest rate limit among the jobs
}

// Total returns the sum of the counts.
func (c *JobCount) Total() int {
	return c.Failing + c.Paused + c.Finished + c.Manual + c.Waiting
}
