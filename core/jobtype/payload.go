package jobtype

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"

	"github.com/belfry-io/belfry/core/internal/content"
)

// A Payload is the argument that a job passes to its handler. The scheduler stores it as opaque
// bytes and never logs its contents. The zero Payload is empty.
type Payload content.Opaque

func (p *Payload) content() *content.Payload { return (*content.Opaque)(p).Open() }

// Bytes returns a copy of the payload's contents.
func (p Payload) Bytes() []byte { return slices.Clone(p.content().Data) }

// Len returns the payload's size in bytes.
func (p Payload) Len() int { return len(p.content().Data) }

// IsZero reports whether the payload is empty.
func (p Payload) IsZero() bool { return p.Len() == 0 && p.content().Err == nil }

// Decode unmarshals a JSON payload into v. If the payload is empty, v is left unchanged.
func (p Payload) Decode(v any) error {
	if p.Len() == 0 {
		return p.content().Err
	}
	return json.Unmarshal(p.content().Data, v)
}

// LogValue implements [slog.LogValuer]. It logs only the payload's size.
func (p Payload) LogValue() slog.Value { return slog.StringValue(p.String()) }

// String describes the payload by its size, without revealing its contents.
func (p Payload) String() string { return fmt.Sprintf("payload(%d bytes)", p.Len()) }

// GoString returns the same text as String, so that %#v does not reveal the contents.
func (p Payload) GoString() string { return p.String() }

// MarshalJSON returns the payload itself if it is valid JSON with at most 9,900 levels of nesting.
// It encodes any other payload as {"$base64": "..."}. It also does so for a payload from core.Bytes
// that a JSON encoder would alter, such as one with white space or an unescaped "&".
func (p Payload) MarshalJSON() ([]byte, error) { return p.content().MarshalJSON() }

// UnmarshalJSON decodes the format written by MarshalJSON.
func (p *Payload) UnmarshalJSON(b []byte) error { return p.content().UnmarshalJSON(b) }
