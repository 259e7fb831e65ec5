package jobdef

import (
	"bytes"
	"math"
	"strings"

	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/fastjson"
)

// A Decoder decodes a series of definitions faster than DecodeSpec. The tasks of a backlog usually
// differ only in their revision, ID, payload and time, so it reuses the other fields of the
// previous task. The zero value is ready to use.
type Decoder struct {
	previous *Spec
	handler  []byte // the stored handler of previous
	options  []byte // the stored fields of previous that follow its schedule
}

// Decode returns the same result as DecodeRecord.
func (d *Decoder) Decode(rec *storetype.Record) (*Spec, error) {
	b := rec.Spec
	if format.IsCompact(b) {
		return DecodeRecord(rec)
	}
	own, options, isTask := splitTask(b)
	if isTask && d.resembles(&own, options) {
		spec := *d.previous
		spec.Rev = own.rev
		spec.ID = own.id
		spec.Payload = own.payload
		spec.Schedule = jobtype.Schedule(own.schedule)
		spec.Resolved = own.schedule
		spec.size = len(b)
		spec.upgrade()
		return &spec, nil
	}

	spec, err := DecodeSpec(b)
	if isTask && err == nil {
		d.previous = spec
		d.handler = own.handler
		d.options = options
	}
	return spec, err
}

// resembles reports whether a task has the handler and the options of the previous one. The ID counts
// too, because it supplies the handler if the stored name is empty.
func (d *Decoder) resembles(own *taskFields, options []byte) bool {
	handler, _, _ := strings.Cut(own.id, keyspace.TaskMark)
	return d.previous != nil && d.previous.Handler == handler && bytes.Equal(own.handler, d.handler) && bytes.Equal(options, d.options)
}

// taskFields holds the first fields of a stored task.
type taskFields struct {
	rev      uint64
	id       string
	handler  []byte
	payload  jobtype.Payload
	schedule schedule.Schedule
}

// splitTask decodes the first fields of a task, and returns the rest of b. It returns false unless
// those fields are exactly as EncodeSpec writes them.
func splitTask(b []byte) (own taskFields, rest []byte, ok bool) {
	d := fastjson.Decode(b)
	fields := 0
	next := func() []byte {
		if fields++; !d.Item(fields-1, '{', '}') {
			return nil
		}
		return d.Key()
	}

	if string(next()) != "rev" {
		return own, nil, false
	}
	own.rev = d.Uint(math.MaxUint64)
	if string(next()) != "passes" || string(d.Raw()) != "true" || string(next()) != "id" {
		return own, nil, false
	}
	own.id = d.Text()
	if !strings.Contains(own.id, keyspace.TaskMark) || string(next()) != "handler" {
		return own, nil, false
	}
	own.handler = d.Quoted()

	name := next()
	if string(name) == "payload" && own.payload.UnmarshalJSON(d.Raw()) == nil {
		name = next()
	}
	ok = string(name) == "schedule" && own.schedule.UnmarshalText(d.Quoted()) == nil && own.schedule.Fixed() != 0
	return own, d.Ahead(len(b)), ok && own.schedule != schedule.Manual() && d.Err() == nil
}
