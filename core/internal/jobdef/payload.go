package jobdef

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/fastjson"
)

// maxPayload is the maximum size of a payload in bytes.
const maxPayload = 256 << 10

// A Payload is the argument that a job passes to its handler.
type Payload struct {
	data []byte
	err  error

	// rewritable is set if data was given as a JSON value and its spelling is not canonical. Only its
	// meaning must be kept, so it can be embedded in other JSON although that may change its escapes.
	rewritable bool

	stored *Payload // the form that the store holds, if the decoder has upgraded it; see secrets.go
}

// JSON returns a payload that contains the JSON encoding of v.
func JSON(v any) Payload {
	b, err := json.Marshal(v)
	if err != nil {
		return Payload{err: err}
	}
	return jsonValue(b)
}

// RawJSON returns a payload that contains a JSON text without its white space.
func RawJSON(text []byte) Payload {
	var b bytes.Buffer
	if err := json.Compact(&b, text); err != nil {
		return Payload{err: err}
	}
	return jsonValue(b.Bytes())
}

// jsonValue is like RawJSON for a valid text that the payload may keep.
func jsonValue(text []byte) Payload {
	form := spellingOf(text)
	if form == spaced {
		return RawJSON(text)
	}
	return Payload{data: text, rewritable: form != canonical}
}

// Bytes returns a payload that contains a copy of b.
func Bytes(b []byte) Payload { return Payload{data: slices.Clone(b)} }

// Bytes returns a copy of the payload's contents.
func (p Payload) Bytes() []byte { return slices.Clone(p.data) }

// Len returns the payload's size in bytes.
func (p Payload) Len() int { return len(p.data) }

// IsZero reports whether the payload is empty.
func (p Payload) IsZero() bool { return len(p.data) == 0 && p.err == nil }

// Decode unmarshals a JSON payload into v. If the payload is empty, v is left unchanged.
func (p Payload) Decode(v any) error {
	if len(p.data) == 0 {
		return p.err
	}
	return json.Unmarshal(p.data, v)
}

// hasField reports whether the payload is a JSON object with the given lowercase field. Like
// package json, it ignores case.
func (p Payload) hasField(name string) bool {
	if !p.mayHaveField(name) {
		return false // avoids parsing most payloads
	}
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(p.data, &fields) // any other payload has no fields
	for field := range fields {
		if strings.EqualFold(field, name) {
			return true
		}
	}
	return false
}

// mayHaveField reports, without parsing the payload, whether a field's name could contain one of the
// given lowercase texts.
func (p Payload) mayHaveField(texts ...string) bool {
	lower := bytes.ToLower(p.data)
	found := slices.ContainsFunc(texts, func(text string) bool { return bytes.Contains(lower, []byte(text)) })
	return found || spellingOf(p.data) != canonical
}

// LogValue implements [slog.LogValuer]. It logs only the payload's size.
func (p Payload) LogValue() slog.Value { return slog.StringValue(p.String()) }

// String describes the payload by its size, without revealing its contents.
func (p Payload) String() string { return fmt.Sprintf("payload(%d bytes)", len(p.data)) }

// GoString returns the same text as String, so that %#v does not reveal the contents.
func (p Payload) GoString() string { return p.String() }

// Check returns an error if the payload could not be encoded or is too large.
func (p Payload) Check() error {
	if p.err != nil {
		return &storetype.FieldError{
			Field:   "payload",
			Problem: p.err.Error(),
			Remedy:  "use a payload value that can be encoded as JSON",
		}
	}
	if len(p.data) > maxPayload {
		return &storetype.FieldError{
			Field:   "payload",
			Problem: fmt.Sprintf("the payload has %d bytes", len(p.data)),
			Remedy:  fmt.Sprintf("use at most %d, and store larger data elsewhere", maxPayload),
		}
	}
	return nil
}

// jsonNull is the encoding of an empty payload.
const jsonNull = "null"

// base64Key is the JSON object key for a payload that cannot be embedded as JSON.
const base64Key = "$base64"

// maxEmbeddedDepth is the deepest nesting of a payload that is embedded in other JSON. Package json
// rejects a document with more than 10,000 levels, including the levels around the payload.
const maxEmbeddedDepth = 9_900

// MarshalJSON returns the payload itself or {"$base64": "..."}, as core.Payload.MarshalJSON documents.
func (p Payload) MarshalJSON() ([]byte, error) {
	switch {
	case p.err != nil:
		return nil, p.err
	case len(p.data) == 0:
		return []byte(jsonNull), nil
	case (p.rewritable || spellingOf(p.data) == canonical) && embeddable(p.data) && !isBase64Object(p.data):
		return p.data, nil
	}
	return json.Marshal(map[string]string{base64Key: base64.StdEncoding.EncodeToString(p.data)})
}

// UnmarshalJSON decodes the format written by MarshalJSON.
func (p *Payload) UnmarshalJSON(b []byte) error {
	*p = Payload{}
	if bytes.Equal(bytes.TrimSpace(b), []byte(jsonNull)) {
		return nil
	}
	if !isBase64Object(b) {
		*p = jsonValue(slices.Clone(b))
		if p.Len() > maxPayload { // an encoder may have enlarged a payload that was accepted
			*p = jsonValue(unescapeHTML(p.data))
		}
		return p.err
	}
	var coded map[string]string
	if err := json.Unmarshal(b, &coded); err != nil {
		return err
	}
	data, err := base64.StdEncoding.DecodeString(coded[base64Key])
	if err != nil {
		return &storetype.FieldError{
			Field:   "payload",
			Problem: err.Error(),
			Remedy:  "encode the payload as standard base64 with padding",
		}
	}
	p.data = data
	return nil
}

// embeddable reports whether b is JSON that can still be decoded as part of another document.
func embeddable(b []byte) bool {
	if !json.Valid(b) || !utf8.Valid(b) {
		return false
	}
	if bytes.Count(b, []byte("["))+bytes.Count(b, []byte("{")) <= maxEmbeddedDepth {
		return true // avoids parsing most payloads twice
	}
	return fastjson.Depth(b) <= maxEmbeddedDepth
}

// isBase64Object reports whether b is an object whose only key is base64Key.
func isBase64Object(b []byte) bool {
	if !bytes.Contains(b, []byte(base64Key)) && !bytes.Contains(b, []byte(`\u`)) {
		return false // avoids parsing most payloads
	}
	var coded map[string]json.RawMessage
	return json.Unmarshal(b, &coded) == nil && len(coded) == 1 && coded[base64Key] != nil
}
