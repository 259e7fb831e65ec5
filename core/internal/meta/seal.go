package meta

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/storetype"
)

// A Seal marks a record that has been handed over to another store (R33). The sealed record keeps
// its Spec. Its State is the seal, a newline and the original State. Every version of belfry
// refuses to change a state with the seal's format number.
type Seal struct {
	Format int          `json:"f"`
	Move   clock.Micros `json:"moved"` // ID of the move; 0 for a placeholder that only holds history
	At     clock.Micros `json:"at,omitempty"`
	Queue  string       `json:"q,omitempty"` // the record's original place in the due index
	Due    clock.Micros `json:"d,omitempty"`
}

const sealPrefix = `{"f":2,"moved":`

// IsSealed reports whether a record's State begins with a seal.
func IsSealed(state []byte) bool { return bytes.HasPrefix(state, []byte(sealPrefix)) }

// SealState returns the State that seals rec.
func SealState(rec *storetype.Record, move, now clock.Micros) []byte {
	s := Seal{Format: MigratingFormat, Move: move, At: now, Queue: rec.Queue, Due: clock.FromTime(rec.Due)}
	return slices.Concat(format.MarshalPlain(&s), []byte{'\n'}, rec.State)
}

// Unseal returns a record's seal and the record as it was before. The seal is nil if rec has none.
func Unseal(rec *storetype.Record) (*Seal, storetype.Record) {
	if !IsSealed(rec.State) {
		return nil, *rec
	}
	head, state, _ := bytes.Cut(rec.State, []byte{'\n'})
	var s Seal
	if json.Unmarshal(head, &s) != nil {
		return nil, *rec // a corrupt state
	}
	original := *rec
	original.State = state
	original.Queue = s.Queue
	original.Due = s.Due.Time()
	return &s, original
}
