package step

import (
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/rules"
)

// A Checkpoint is the progress that a handler has saved in its job's state.
type Checkpoint struct {
	Token uint64 `json:"t"` // fencing token of the attempt that saved it
	Data  []byte `json:"d,omitempty"`
}

// saveCheckpoint stores a checkpoint if its attempt still holds a claim and no newer attempt has
// saved one (R30).
func (s *stepper) saveCheckpoint(event *Event) {
	live := false
	for i := range s.state.Runs {
		r := &s.state.Runs[i]
		live = live || r.Claim != "" && r.Token == event.Saved.Token && r.Retired == nil
	}
	if old := s.state.Checkpoint; s.spec == nil || (!live || old != nil && old.Token > event.Saved.Token) && !rules.BreakCheckpoint {
		s.effects.Err = errs.ErrFenced
		return
	}
	s.state.Checkpoint = event.Saved
	s.effects.Changed = true
}

func (c *Checkpoint) Payload() jobdef.Payload {
	if c == nil {
		return jobdef.Payload{}
	}
	return jobdef.Bytes(c.Data)
}

// MaxCheckpoint is the maximum size of a checkpoint in bytes.
const MaxCheckpoint = 1 << 10
