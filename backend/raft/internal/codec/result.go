package codec

import (
	"errors"
	"strings"

	"github.com/belfry-io/belfry/backend/internal/pack"
	"github.com/belfry-io/belfry/core"
)

// An ApplyResult is the result of applying one log entry to the FSM.
type ApplyResult struct {
	Results  []core.Result // one result per operation of a batch
	Now      int64         // store clock in Unix microseconds
	Position Position      // the FSM's epoch and the entry's index
	Server   string        // cluster ID
	Err      error         // core.ErrEpoch, a FieldError for the whole batch, or the reason why the FSM halted
	Follow   bool          // set with ErrEpoch if the client may switch to the adopted epoch
	Overfull bool          // set by the leader, and only without Err; see core.Applied
}

const (
	minResultSize = 1 // error code
	minRecordSize = 3 // flags, key length, stripe
)

// AppendApplyResult appends the encoding of a to b. Versions are delta-encoded, and usually differ
// by 1. Follow and Overfull share one flag, which means Overfull in a result without an error.
func AppendApplyResult(b []byte, a *ApplyResult) []byte {
	b = pack.AppendInt(pack.AppendBool(b, a.Follow || a.Overfull), a.Now)
	b = appendPosition(b, a.Position)
	b = pack.AppendString(b, a.Server)
	b = appendError(b, a.Err)
	b = pack.AppendUint(b, uint64(len(a.Results)))
	var prev deltaState
	for i := range a.Results {
		r := &a.Results[i]
		b = appendError(b, r.Err)
		switch {
		case r.Err == nil:
			b = pack.AppendInt(b, prev.versionDelta(r.Version))
		case errors.Is(r.Err, core.ErrConflict):
			b = appendRecord(b, &r.Current, &prev)
		}
	}
	return b
}

// DecodeApplyResult decodes a result that [AppendApplyResult] encoded. Specs and states alias b.
func DecodeApplyResult(b []byte) (ApplyResult, error) {
	dec := Decoder{pack.Read(b)}
	var a ApplyResult
	flag := dec.Bool()
	a.Now = dec.Int()
	a.Position = dec.position()
	a.Server = dec.String()
	a.Err = dec.error()
	a.Follow = flag && a.Err != nil
	a.Overfull = flag && a.Err == nil
	if n := dec.Items(maxOps, minResultSize); n > 0 {
		a.Results = make([]core.Result, n)
	}
	var prev deltaState
	for i := range a.Results {
		r := &a.Results[i]
		r.Err = dec.error()
		switch {
		case r.Err == nil:
			r.Version = prev.nextVersion(dec.Int())
		case errors.Is(r.Err, core.ErrConflict):
			r.Current = dec.record(&prev)
		}
	}
	if err := dec.Finish(); err != nil {
		return ApplyResult{}, err
	}
	return a, nil
}

// Wire codes of errors.
const (
	errCodeNone byte = iota
	errCodeConflict
	errCodeMoved
	errCodeUncertain
	errCodeEpoch
	errCodeField // followed by the three strings of a core.FieldError
	errCodeOther // followed by the text
)

// fullPrefix marks the text of a [core.ErrFull], and is part of the wire format. That error has no
// code of its own.
const fullPrefix = "store full: "

// appendError encodes an error. Errors that callers test with errors.Is are encoded by code,
// without their wrapping. Any other error is encoded as text.
func appendError(b []byte, err error) []byte {
	var field *core.FieldError
	switch {
	case err == nil:
		return append(b, errCodeNone)
	case errors.Is(err, core.ErrConflict):
		return append(b, errCodeConflict)
	case errors.Is(err, core.ErrMoved):
		return append(b, errCodeMoved)
	case errors.Is(err, core.ErrUncertain):
		return append(b, errCodeUncertain)
	case errors.Is(err, core.ErrEpoch):
		return append(b, errCodeEpoch)
	case errors.Is(err, core.ErrFull):
		return pack.AppendString(append(b, errCodeOther), fullPrefix+strings.TrimPrefix(err.Error(), fullPrefix))
	case errors.As(err, &field):
		return pack.AppendString(pack.AppendString(pack.AppendString(append(b, errCodeField), field.Field), field.Problem), field.Remedy)
	case errors.Is(err, core.ErrInvalid): // encode as a FieldError so that it still matches ErrInvalid
		return pack.AppendString(pack.AppendString(pack.AppendString(append(b, errCodeField), "batch"), err.Error()), "")
	}
	return pack.AppendString(append(b, errCodeOther), err.Error())
}

// error decodes an error.
func (dec *Decoder) error() error {
	switch dec.Byte() {
	case errCodeNone:
		return nil
	case errCodeConflict:
		return core.ErrConflict
	case errCodeMoved:
		return core.ErrMoved
	case errCodeUncertain:
		return core.ErrUncertain
	case errCodeEpoch:
		return core.ErrEpoch
	case errCodeField:
		return &core.FieldError{Field: dec.String(), Problem: dec.String(), Remedy: dec.String()}
	case errCodeOther:
		return textError(dec.String())
	}
	dec.Fail()
	return nil
}

// A textError is an error from another process of which only the message is known.
type textError string

// Error returns the text.
func (e textError) Error() string { return string(e) }

// Is reports whether target is [core.ErrFull] and e is its encoded form.
func (e textError) Is(target error) bool {
	return target == core.ErrFull && strings.HasPrefix(string(e), fullPrefix)
}
