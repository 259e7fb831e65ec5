package core

import (
	"github.com/belfry-io/belfry/core/internal/content"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A Payload is the argument that a job passes to its handler, which reads it with the method Decode
// or Bytes. See [jobtype.Payload].
type Payload = jobtype.Payload

// JSON returns a payload that contains the JSON encoding of v. If v cannot be encoded, the payload
// stores the encoding error. [Job.Validate] and [Scheduler.Put] report that error for any job that
// uses the payload.
func JSON(v any) Payload { return jobdef.PayloadOf(content.JSON(v)) }

// RawJSON is like [JSON] for a value that is already encoded. It removes the white space between
// tokens, and an export may escape characters differently. Use [Bytes] if the exact text matters.
func RawJSON(text []byte) Payload { return jobdef.PayloadOf(content.RawJSON(text)) }

// Bytes returns a payload that contains a copy of b. The handler receives exactly these bytes, even
// if they happen to be JSON.
func Bytes(b []byte) Payload { return jobdef.PayloadOf(content.Bytes(b)) }
