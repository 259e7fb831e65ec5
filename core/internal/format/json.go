package format

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// Version is the state format that this build reads and writes. A pod never modifies a state
// with a higher format number.
const Version = 1

// Marshal is like json.Marshal but does not escape <, > and &, so payloads are stored as the user
// wrote them.
func Marshal(v any) ([]byte, error) {
	return jsonv2.Marshal(v, json.DefaultOptionsV1(), jsontext.EscapeForHTML(false))
}

// MarshalPlain marshals a value that contains only strings, numbers, booleans and collections of
// them. Encoding such a value cannot fail.
func MarshalPlain(v any) []byte {
	b, err := Marshal(v)
	if err != nil {
		panic("format: MarshalPlain cannot encode the value: " + err.Error())
	}
	return b
}

// DurationText is a duration that is encoded in JSON as a string such as "1m30s".
type DurationText time.Duration

// MarshalText formats the duration with [time.Duration.String].
func (d DurationText) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText parses the duration with [timetext.ParseDuration].
func (d *DurationText) UnmarshalText(b []byte) error {
	v, ok := timetext.ParseDuration(string(b))
	if !ok {
		return &storetype.FieldError{
			Field:   "duration",
			Problem: fmt.Sprintf("%q is not a valid duration", b),
			Remedy:  `use a duration such as "30s", "1h30m" or "250ms"`,
		}
	}
	*d = DurationText(v)
	return nil
}

// DurationsAsText holds the options of package json, and encodes each [time.Duration] like a
// [DurationText].
//
//nolint:gochecknoglobals // constant
var DurationsAsText = jsonv2.JoinOptions(
	json.DefaultOptionsV1(),
	jsonv2.WithMarshalers(jsonv2.MarshalToFunc(func(enc *jsontext.Encoder, d time.Duration) error {
		return enc.WriteToken(jsontext.String(d.String()))
	})),
	jsonv2.WithUnmarshalers(jsonv2.UnmarshalFromFunc(func(dec *jsontext.Decoder, d *time.Duration) error {
		return jsonv2.UnmarshalDecode(dec, (*DurationText)(d))
	})),
)
