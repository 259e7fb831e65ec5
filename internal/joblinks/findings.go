package joblinks

import "fmt"

// Findings is the result of a check.
type Findings struct {
	BrokenLinks   []Broken       `json:"broken_links,omitempty"`
	WideWindows   []WideWindow   `json:"wide_windows,omitempty"`
	DanglingLinks []Dangling     `json:"dangling_links,omitempty"`
	MissingValues []MissingValue `json:"missing_values,omitempty"`
}

// Warnings returns one sentence for each finding.
func (f Findings) Warnings() []string {
	var warnings []string
	for _, link := range f.BrokenLinks {
		warnings = append(warnings, fmt.Sprintf("%s will wait forever, because %s; %s", link.Job, link.Problem, link.Remedy))
	}
	for _, window := range f.WideWindows {
		warnings = append(warnings, fmt.Sprintf("%s can pair the wrong runs, because %s; %s", window.Job, window.Problem, window.Remedy))
	}
	for _, link := range f.DanglingLinks {
		warnings = append(warnings, fmt.Sprintf("the downstream job %s of %s does not exist; create it, or correct the ID", link.Downstream, link.Job))
	}
	for _, link := range f.MissingValues {
		warnings = append(warnings, fmt.Sprintf("%s will fail whenever %s starts it, because its required parameter %q has no default; "+
			"set a default, or remove the link", link.Downstream, link.Job, link.Param))
	}
	return warnings
}

// A Broken is a missing link from a required job to the job that requires it.
type Broken struct {
	Job      string `json:"job"`      // the job that waits
	Upstream string `json:"upstream"` // the required job
	Problem  string `json:"problem"`
	Remedy   string `json:"remedy"`
}

// A Dangling is a link to a downstream job that does not exist.
type Dangling struct {
	Job        string `json:"job"`
	Downstream string `json:"downstream"`
}

// A MissingValue is a link to a downstream job that has a required parameter without a default.
type MissingValue struct {
	Job        string `json:"job"`
	Downstream string `json:"downstream"`
	Param      string `json:"param"`
}

// A WideWindow is a time window that is missing or reaches the next round, so that one failure shifts
// all later pairs.
type WideWindow struct {
	Job     string `json:"job"`
	Problem string `json:"problem"`
	Remedy  string `json:"remedy"`
}
