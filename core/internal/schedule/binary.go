package schedule

import (
	"cmp"
	"encoding/json"
	"fmt"
)

// scheduleData holds all parts of a Schedule.
type scheduleData struct {
	Text     string   `json:"text,omitempty"`
	Excluded []string `json:"off,omitempty"`
	Problem  string   `json:"problem,omitempty"`
	Remedy   string   `json:"remedy,omitempty"`
	Unusable bool     `json:"unusable,omitempty"`
}

// MarshalBinary encodes the schedule for another process.
func (s Schedule) MarshalBinary() ([]byte, error) {
	d := scheduleData{Excluded: s.excluded.Texts(), Problem: s.problem, Remedy: s.remedy}
	invalid := s.problem != "" && !s.legacy
	d.Unusable = s.kind == scheduleUnsupported || invalid
	if s.kind == scheduleUnsupported {
		d.Text = s.expr
	} else if s.kind != scheduleNone {
		d.Text = s.String()
	}
	return json.Marshal(d)
}

// UnmarshalBinary decodes the result of MarshalBinary.
func (s *Schedule) UnmarshalBinary(b []byte) error {
	var d scheduleData
	if err := json.Unmarshal(b, &d); err != nil {
		return fmt.Errorf("decode a schedule: %w", err)
	}
	excluded, err := ParseExcludedDates(d.Excluded)
	switch {
	case d.Unusable:
		*s = Schedule{kind: scheduleUnsupported, expr: d.Text}.withError(cmp.Or(d.Problem, "the schedule is invalid"), d.Remedy)
	case d.Text == "":
		*s = Schedule{}
	case d.Problem == "":
		*s = parse(d.Text).Kept().Excluding(excluded)
	default:
		*s = parse(d.Text).Excluding(excluded)
	}
	return err
}
