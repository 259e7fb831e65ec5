package core

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/internal/timetext"
)

// decodeRecord decodes a job's record. The returned spec is nil if the record does not exist or
// has moved to another store.
//
// A record is unreadable if it is corrupt, has a newer format, or names a time zone that this
// machine does not know. In that case decodeRecord returns the parts that it can read, and stores
// the error in the spec's problem field.
func decodeRecord(r *Record) (state, *spec) {
	if r.Version == 0 || isSealed(r.State) {
		return state{}, nil
	}
	st, stateErr := decodeState(r.State)
	sp, err := decodeSpec(r.Spec)
	if err != nil {
		sp = salvageSpec(r, st.SpecRev)
	}
	if stateErr != nil {
		st = state{Format: formatVersion, SpecRev: sp.Rev}
	}
	sp.problem = errors.Join(stateErr, err)
	sp.newer = errors.Is(stateErr, ErrFormat)
	return st, sp
}

// salvageSpec decodes a definition field by field, skipping the fields that cannot be decoded.
func salvageSpec(r *Record, rev uint64) *spec {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(r.Spec, &fields)
	var v specJSON
	for name, value := range fields {
		_ = json.Unmarshal(marshalPlain(map[string]json.RawMessage{name: value}), &v)
	}
	_ = v.unhide()
	job := v.job()
	job.ID = strings.TrimPrefix(r.Key, jobPrefix)
	var text string
	_ = json.Unmarshal(fields["schedule"], &text)
	job.Schedule = Schedule{kind: scheduleUnsupported, expr: text}.withError(fmt.Sprintf("%q cannot be evaluated on this machine", timetext.Clip(text)), scheduleSyntaxHint)
	return newSpec(job, rev)
}
