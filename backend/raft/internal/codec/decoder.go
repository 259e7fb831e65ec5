package codec

import (
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/backend/internal/pack"
)

// Log entries and messages use a custom encoding of varints and length-prefixed strings. Every
// member decodes every entry, and a general-purpose encoding would cost more than applying the
// entry. A list starts with its length, and its items omit values that repeat those of the previous
// item.

// ErrCorrupt means that encoded data is truncated, modified or in the wrong format.
var ErrCorrupt = errors.New("corrupt data")

// MaxIDLen is the maximum length of a cluster ID or an epoch ID, in bytes.
const MaxIDLen = 128

// appendTime encodes t in Unix microseconds.
func appendTime(b []byte, t time.Time) []byte { return pack.AppendInt(b, ToMicros(t)) }

// maxUnixSeconds is later than any time that a store accepts (the year 9999), but its microseconds
// still fit in an int64.
const maxUnixSeconds = 9e12

// ToMicros returns t in Unix microseconds. A time that would overflow is clamped to a value that is
// still out of range, so that the receiver rejects it.
func ToMicros(t time.Time) int64 {
	switch s := t.Unix(); {
	case s > maxUnixSeconds:
		return maxUnixSeconds * 1e6
	case s < -maxUnixSeconds:
		return -maxUnixSeconds * 1e6
	}
	return t.UnixMicro()
}

// A Decoder reads encoded values. After the first error, all reads return zero values and
// [Decoder.Finish] returns an error.
type Decoder struct{ pack.Reader }

// Finish returns [ErrCorrupt] if a read failed or if unread bytes remain.
func (dec *Decoder) Finish() error {
	switch rest := len(dec.Rest()); {
	case dec.Bad():
		return ErrCorrupt
	case rest > 0:
		return fmt.Errorf("%d trailing bytes: %w", rest, ErrCorrupt)
	}
	return nil
}

// ID reads a cluster ID or an epoch ID.
func (dec *Decoder) ID() string {
	b := dec.Bytes()
	if len(b) > MaxIDLen {
		dec.Fail()
		return ""
	}
	return string(b)
}

// NewDecoder returns a decoder that reads from b.
func NewDecoder(b []byte) Decoder { return Decoder{pack.Read(b)} }
