package core

import (
	"log/slog"

	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// A Payload is the argument that a job passes to its handler. The scheduler stores it as opaque
// bytes and never logs its contents. The zero Payload is empty.
type Payload struct{ inner jobdef.Payload }

// JSON returns a payload that contains the JSON encoding of v. If v cannot be encoded, the payload
// stores the encoding error. [Job.Validate] and [Scheduler.Put] report that error for any job that
// uses the payload.
func JSON(v any) Payload { return Payload{jobdef.JSON(v)} }

// RawJSON is like [JSON] for a value that is already encoded. It removes the white space between
// tokens, and an export may escape characters differently. Use [Bytes] if the exact text matters.
func RawJSON(text []byte) Payload { return Payload{jobdef.RawJSON(text)} }

// Bytes returns a payload that contains a copy of b. The handler receives exactly these bytes, even
// if they happen to be JSON.
func Bytes(b []byte) Payload { return Payload{jobdef.Bytes(b)} }

// Bytes returns a copy of the payload's contents.
func (p Payload) Bytes() []byte { return p.inner.Bytes() }

// Len returns the payload's size in bytes.
func (p Payload) Len() int { return p.inner.Len() }

// IsZero reports whether the payload is empty.
func (p Payload) IsZero() bool { return p.inner.IsZero() }

// Decode unmarshals a JSON payload into v. If the payload is empty, v is left unchanged.
func (p Payload) Decode(v any) error { return p.inner.Decode(v) }

// LogValue implements [slog.LogValuer]. It logs only the payload's size.
func (p Payload) LogValue() slog.Value { return p.inner.LogValue() }

// String describes the payload by its size, without revealing its contents.
func (p Payload) String() string { return p.inner.String() }

// GoString returns the same text as String, so that %#v does not reveal the contents.
func (p Payload) GoString() string { return p.inner.GoString() }

// MarshalJSON returns the payload itself if it is valid JSON with at most 9,900 levels of nesting.
// It encodes any other payload as {"$base64": "..."}. It also does so for a payload from [Bytes]
// that a JSON encoder would alter, such as one with white space or an unescaped "&".
func (p Payload) MarshalJSON() ([]byte, error) { return p.inner.MarshalJSON() }

// UnmarshalJSON decodes the format written by MarshalJSON.
func (p *Payload) UnmarshalJSON(b []byte) error { return p.inner.UnmarshalJSON(b) }
