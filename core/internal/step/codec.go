package step

import (
	"bytes"
	"strings"

	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/storetype"
)

// This file chooses between JSON and the compact encoding. A record gets its encoding when it is
// created, and State.Compact carries it from each read to the next write.

// EncodeSpec returns the stored form of a definition that is written together with state. If the
// definition has no compact form, it clears state.Compact, so call it before encoding the state.
func EncodeSpec(spec *jobdef.Spec, state *State) ([]byte, error) {
	if state.Compact {
		if b, ok := jobdef.EncodeCompact(spec); ok {
			return b, nil
		}
		state.Compact = false
	}
	return jobdef.EncodeSpec(spec)
}

// EncodeState returns the stored form of state.
func EncodeState(state *State) []byte { return AppendState(state.newBuffer(), state) }

// newBuffer returns an empty buffer that usually has room for the encoded state.
func (state *State) newBuffer() []byte {
	size := 192 + 160*len(state.Runs) + 24*len(state.Recent)
	for i := range state.extra {
		size += len(state.extra[i].name) + len(state.extra[i].value) + 4
	}
	return make([]byte, 0, size)
}

// AppendState appends the stored form of state to b. It does not check list lengths; DecodeState
// rejects a list that exceeds its limit.
func AppendState(b []byte, state *State) []byte {
	if !state.Compact || state.Mode == ModeDeleted { // a tombstone's state is always JSON
		return appendJSONState(b, state)
	}
	return appendCompactState(b, state)
}

// runningPrefix precedes the compact state of a running task if version 0.5.0 or 0.6.0 has stored it.
const runningPrefix = `{"f":3,`

// compactPart returns a stored state without runningPrefix, and reports whether it is compact.
func compactPart(b []byte) ([]byte, bool) {
	b = bytes.TrimPrefix(b, []byte(runningPrefix))
	return b, format.IsCompact(b)
}

// DecodeState decodes the result of EncodeState. It returns errs.ErrFormat if the state has a newer
// format.
//
// The slices in the result share no memory with b. They have no spare capacity, so appending to one
// copy of the state cannot affect another copy.
func DecodeState(b []byte) (State, error) {
	if compact, ok := compactPart(b); ok {
		return decodeCompactState(compact)
	}
	return decodeJSONState(b)
}

// IsCompact reports whether rec is a job's record with a compact definition or state.
func IsCompact(rec *storetype.Record) bool {
	_, compactState := compactPart(rec.State)
	return strings.HasPrefix(rec.Key, keyspace.JobPrefix) && (format.IsCompact(rec.Spec) || compactState)
}

// Expand returns a record as JSON, which is the encoding of backups. A part that cannot be decoded
// stays as it is.
func Expand(rec storetype.Record) storetype.Record {
	if !IsCompact(&rec) {
		return rec
	}
	if state, err := DecodeState(rec.State); err == nil && state.Compact {
		rec.State = appendJSONState(nil, &state)
	}
	if spec, err := jobdef.DecodeRecord(&rec); err == nil && format.IsCompact(rec.Spec) {
		if b, err := jobdef.EncodeSpec(spec); err == nil {
			rec.Spec = b
		}
	}
	return rec
}

// Compact is the inverse of Expand. It returns the record unchanged if it has no compact form.
func Compact(rec storetype.Record) storetype.Record {
	if !strings.HasPrefix(rec.Key, keyspace.JobPrefix) || !strings.Contains(rec.Key, keyspace.TaskMark) {
		return rec
	}
	state, err := DecodeState(rec.State)
	if err != nil {
		return rec
	}
	if b, ok := jobdef.CompactOf(rec.Spec); ok {
		state.Compact = true
		rec.Spec, rec.State = b, EncodeState(&state)
	}
	return rec
}
