package jobdef

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"time"
	"unique"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/content"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// The values that the compact encoding omits. They are part of the stored format, so they must not
// follow a change of a task's defaults.
const (
	usualMisfireAfter = 87600 * time.Hour
	usualRetries      = 20
	usualRetention    = time.Hour
)

// codeFields describes the compact encoding of a task's definition. The record's key supplies the ID
// and the handler, and the payload is the tail. Any change needs a new version of the encoding.
func (s *Spec) codeFields(c *format.Coder) {
	rev := clock.Micros(format.Int(c, &s.Rev, 0))
	s.codeStart(c, rev)
	c.Bool(&s.Expires)
	c.Bool(&s.content().Rewritable)
	c.Bool(&s.Ordered)
	c.Bool(&s.Discard)
	c.Text(&s.Queue)
	format.Int(c, &s.Priority, 0)
	format.Int(c, &s.Retention, usualRetention)
	format.Int(c, &s.Timeout, 0)
	format.Int(c, &s.Misfire.After, usualMisfireAfter)
	format.Count(c, &s.Recover, jobtype.RecoverRerun, jobtype.RecoverRerun)
	format.Int(c, &s.Retry.Max, usualRetries)
	format.Int(c, &s.Retry.Delay, 0)
	format.Int(c, &s.Retry.Cap, 0)
	c.Float(&s.Retry.Jitter)
	c.Map(&s.Labels)
	c.Time(&s.KeyFire, rev)
	s.codeDeadline(c)
	if c.Has(s.Group != "") {
		c.Text(&s.Group)
		format.Int(c, &s.GroupLimit, 0)
		format.Int(c, &s.GroupRate.Starts, 0)
		format.Int(c, &s.GroupRate.Per, 0)
	}
}

func (s *Spec) codeStart(c *format.Coder, rev clock.Micros) {
	millis := int64(s.OneOff() / clock.Millisecond)
	start := schedule.At(time.UnixMilli(format.Near(c, &millis, int64(rev/clock.Millisecond))))
	switch {
	case c.Decoding():
		s.Schedule, s.Resolved = jobtype.Schedule(start), start
		c.Require(s.OneOff() != 0)
	case s.FireSchedule() == start && s.OneOff() != 0:
		s.Schedule, s.Resolved = jobtype.Schedule(schedule.Schedule{}), schedule.Schedule{}
	}
}

func (s *Spec) codeDeadline(c *format.Coder) {
	if !c.Has(!s.Deadline.IsZero() && s.Deadline.Location() == time.UTC) {
		return
	}
	seconds, nanos := s.Deadline.Unix(), int64(s.Deadline.Nanosecond())
	format.Int(c, &seconds, 0)
	format.Int(c, &nanos, 0)
	s.Deadline = time.Time{}
	if c.Decoding() {
		s.Deadline = time.Unix(seconds, nanos).UTC()
	}
}

// EncodeCompact returns the compact form of a task's definition. It returns false for any other
// job, and for a task that sets a field which the encoding lacks.
func EncodeCompact(spec *Spec) ([]byte, bool) {
	handler, _, _ := strings.Cut(spec.ID, keyspace.TaskMark)
	if !spec.Enqueued() || spec.Handler != handler && spec.Handler != "" {
		return nil, false
	}
	rest := *spec.AsStored()
	payload := rest.content().Data
	if string(payload) == content.JsonNull && rest.content().Rewritable { // the JSON value null means no payload
		payload = nil
		rest.content().Rewritable = false
	}
	rest.ID = ""
	rest.Handler = ""
	rest.content().Data = nil
	rest.size = 0

	c := format.NewEncoder(make([]byte, 0, 64+len(payload)))
	rest.codeFields(&c)
	if !reflect.ValueOf(&rest).Elem().IsZero() {
		return nil, false
	}
	return c.Finish(payload), true
}

// CompactOf converts a definition from JSON. It returns false if the definition has no compact form,
// or has anything that this build would not write back.
func CompactOf(stored []byte) ([]byte, bool) {
	spec, err := DecodeSpec(stored)
	if err != nil {
		return nil, false
	}
	if again, err := EncodeSpec(spec); err != nil || !bytes.Equal(again, stored) && !bytes.Equal(again, undisguised(stored)) {
		return nil, false
	}
	return EncodeCompact(spec)
}

// DecodeRecord decodes the definition in a job's record, in either encoding. Its errors are those of
// [DecodeSpec].
func DecodeRecord(rec *storetype.Record) (*Spec, error) {
	if !format.IsCompact(rec.Spec) {
		return DecodeSpec(rec.Spec)
	}
	id := strings.TrimPrefix(rec.Key, keyspace.JobPrefix)
	spec, err := decodeCompact(id, rec.Spec)
	if err != nil {
		return nil, fmt.Errorf("cannot decode the definition of task %s: %w", id, err)
	}
	return spec, nil
}

func decodeCompact(id string, b []byte) (*Spec, error) {
	c, err := format.NewDecoder(b)
	if err != nil {
		return nil, err
	}
	s := &Spec{size: len(b)}
	s.codeFields(&c)
	payload, err := c.Tail()
	if err != nil {
		return nil, err
	}
	s.content().Data = append([]byte(nil), payload...)
	s.ID = strings.Clone(id) // the key can be part of a large reply
	handler, _, _ := strings.Cut(id, keyspace.TaskMark)
	s.Handler = unique.Make(handler).Value()
	s.upgrade()
	return s, nil
}
