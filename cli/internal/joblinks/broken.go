package joblinks

import "fmt"

// A Broken is a missing link from a required job to the job that requires it.
type Broken struct {
	Job      string `json:"job"`      // the job that waits
	Upstream string `json:"upstream"` // the required job
	Problem  string `json:"problem"`
	Remedy   string `json:"remedy"`
}

func (b Broken) String() string {
	return fmt.Sprintf("%s will wait forever, because %s; %s", b.Job, b.Problem, b.Remedy)
}
