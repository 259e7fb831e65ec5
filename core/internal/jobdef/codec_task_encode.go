package jobdef

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/internal/fastjson"
)

// An Encoder encodes a series of definitions faster than EncodeSpec. Like a [Decoder], it reuses
// the fields that a task shares with the previous task. The zero value is ready to use, and it is
// safe for concurrent use.
type Encoder struct {
	previous atomic.Pointer[encodedOptions]
}

// encodedOptions holds the fields of a task that are not in taskFields.
type encodedOptions struct {
	spec   Spec
	stored []byte
}

// Encode returns the same result as EncodeSpec.
func (e *Encoder) Encode(spec *Spec) ([]byte, error) {
	if !spec.WaitsInLane() || spec.Manual() || !spec.Schedule.Exclusions().Empty() {
		return EncodeSpec(spec)
	}
	own, options := separateOptions(spec)
	previous := e.previous.Load()
	if previous != nil && reflect.DeepEqual(&options.spec, &previous.spec) { //nolint:govet // the errors in a valid Spec are nil
		if b, ok := own.encode(len(previous.stored)); ok {
			return append(b, previous.stored...), nil
		}
	}

	b, err := EncodeSpec(spec)
	if head, ok := own.encode(0); ok && bytes.HasPrefix(b, head) {
		options.stored = slices.Clone(b[len(head):])
		options.spec.Labels = maps.Clone(spec.Labels) // the caller may modify its map
		e.previous.Store(options)
	}
	return b, err
}

func separateOptions(spec *Spec) (taskFields, *encodedOptions) {
	options := &encodedOptions{spec: *spec}
	options.spec.Rev = 0
	options.spec.ID = ""
	options.spec.Payload = Payload{}
	options.spec.Schedule = schedule.Schedule{}
	options.spec.Resolved = schedule.Schedule{}
	return taskFields{rev: spec.Rev, id: spec.ID, payload: spec.Payload, schedule: spec.Schedule}, options
}

// encode returns the text that splitTask decodes, with room for spare more bytes. It returns false
// if a field is invalid.
func (t *taskFields) encode(spare int) ([]byte, bool) {
	const namesAndTimes = 140
	b := make([]byte, 0, namesAndTimes+len(t.id)+t.payload.Len()+spare)
	b = strconv.AppendUint(append(b, `{"rev":`...), t.rev, 10)
	b = fastjson.AppendString(append(b, `,"passes":true,"id":`...), t.id)
	b = append(b, `,"handler":"`+newerHandler+`"`...)
	if !t.payload.IsZero() {
		payload, err := t.payload.MarshalJSON()
		out := bytes.NewBuffer(append(b, `,"payload":`...))
		if err != nil || json.Compact(out, payload) != nil {
			return nil, false
		}
		b = out.Bytes()
	}
	at, err := t.schedule.MarshalText()
	return fastjson.AppendString(append(b, `,"schedule":`...), string(at)), err == nil
}
