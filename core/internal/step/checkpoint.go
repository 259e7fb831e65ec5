package step

import (
	"github.com/belfry-io/belfry/core/internal/content"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
)

// MaxCheckpoint is the maximum size of a checkpoint in bytes.
const MaxCheckpoint = 1 << 10

// A Checkpoint is the progress that a handler has saved in its job's state.
type Checkpoint struct {
	Token uint64 `json:"t"` // fencing token of the attempt that saved it
	Data  []byte `json:"d,omitempty"`
}

// saveCheckpoint stores a checkpoint if its attempt still holds a claim and no newer attempt has
// saved one (R30).
func (s *stepper) saveCheckpoint(event *Event) {
	if s.spec == nil || s.fenced(event.Saved) {
		s.effects.Err = errs.ErrFenced
		return
	}
	s.state.Checkpoint = event.Saved
	s.effects.Changed = true
}

// fenced reports whether the attempt that saved a checkpoint has lost the right to do so.
func (s *stepper) fenced(saved *Checkpoint) bool {
	if simswitch.BreakCheckpoint {
		return false
	}
	for i := range s.state.Runs {
		if r := &s.state.Runs[i]; r.Claim != "" && r.Token == saved.Token && r.Retired == nil {
			return s.state.Checkpoint != nil && s.state.Checkpoint.Token > saved.Token
		}
	}
	return true
}

// Payload returns a copy of the saved data, which is empty if c is nil.
func (c *Checkpoint) Payload() jobtype.Payload {
	if c == nil {
		return jobtype.Payload{}
	}
	return jobdef.PayloadOf(content.Bytes(c.Data))
}
