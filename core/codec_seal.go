package core

import (
	"bytes"
	"encoding/json"
	"slices"
)

// A seal marks a record that has been handed over to another store (R33). The sealed record keeps
// its Spec. Its State is the seal, a newline and the original State. Every version of belfry refuses
// to change a state with the seal's format number.
type seal struct {
	Format int    `json:"f"`
	Move   micros `json:"moved"` // ID of the move; 0 for a placeholder that only holds history
	At     micros `json:"at,omitempty"`
	Queue  string `json:"q,omitempty"` // the record's original place in the due index
	Due    micros `json:"d,omitempty"`
}

const sealPrefix = `{"f":2,"moved":`

func isSealed(state []byte) bool { return bytes.HasPrefix(state, []byte(sealPrefix)) }

// sealState returns the State that seals rec.
func sealState(rec *Record, move, now micros) []byte {
	s := seal{Format: migratingFormat, Move: move, At: now, Queue: rec.Queue, Due: microsOf(rec.Due)}
	return slices.Concat(marshalPlain(&s), []byte{'\n'}, rec.State)
}

// unseal returns a record's seal and the record as it was before. The seal is nil if rec has none.
func unseal(rec *Record) (*seal, Record) {
	if !isSealed(rec.State) {
		return nil, *rec
	}
	head, state, _ := bytes.Cut(rec.State, []byte{'\n'})
	var s seal
	if json.Unmarshal(head, &s) != nil {
		return nil, *rec // a corrupt state
	}
	original := *rec
	original.State, original.Queue, original.Due = state, s.Queue, s.Due.time()
	return &s, original
}
