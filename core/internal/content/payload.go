// Package content implements the payloads of jobs, and their encoding in JSON.
package content

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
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
	Data []byte
	Err  error

	// Rewritable is set if data was given as a JSON value and its spelling is not canonical. Only its
	// meaning must be kept, so it can be embedded in other JSON although that may change its escapes.
	Rewritable bool

	Stored *Payload // the form that the store holds, if the decoder has upgraded it; see jobdef/secrets.go
}

// Opaque is the underlying type of the public payload. It hides the fields from users.
type Opaque struct{ payload Payload }

// Opaque returns p with hidden fields.
func (p Payload) Opaque() Opaque { return Opaque{p} }

// Open returns the payload that o hides.
func (o *Opaque) Open() *Payload { return &o.payload }

// JSON returns a payload that contains the JSON encoding of v.
func JSON(v any) Payload {
	b, err := json.Marshal(v)
	if err != nil {
		return Payload{Err: err}
	}
	return jsonValue(b)
}

// RawJSON returns a payload that contains a JSON text without its white space.
func RawJSON(text []byte) Payload {
	var b bytes.Buffer
	if err := json.Compact(&b, text); err != nil {
		return Payload{Err: err}
	}
	return jsonValue(b.Bytes())
}

// jsonValue is like RawJSON for a valid text that the payload may keep.
func jsonValue(text []byte) Payload {
	form := spellingOf(text)
	if form == spaced {
		return RawJSON(text)
	}
	return Payload{Data: text, Rewritable: form != canonical}
}

// Bytes returns a payload that contains a copy of b.
func Bytes(b []byte) Payload { return Payload{Data: slices.Clone(b)} }

// HasField reports whether the payload is a JSON object with the given lowercase field. Like
// package json, it ignores case.
func (p Payload) HasField(name string) bool {
	if !p.MayHaveField(name) {
		return false // avoids parsing most payloads
	}
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(p.Data, &fields) // any other payload has no fields
	for field := range fields {
		if strings.EqualFold(field, name) {
			return true
		}
	}
	return false
}

// MayHaveField reports, without parsing the payload, whether a field's name could contain one of the
// given lowercase texts.
func (p Payload) MayHaveField(texts ...string) bool {
	lower := bytes.ToLower(p.Data)
	found := slices.ContainsFunc(texts, func(text string) bool { return bytes.Contains(lower, []byte(text)) })
	return found || spellingOf(p.Data) != canonical
}

// Check returns an error if the payload could not be encoded or is too large.
func (p Payload) Check() error {
	if p.Err != nil {
		return &storetype.FieldError{
			Field:   "payload",
			Problem: p.Err.Error(),
			Remedy:  "use a payload value that can be encoded as JSON",
		}
	}
	if len(p.Data) > maxPayload {
		return &storetype.FieldError{
			Field:   "payload",
			Problem: fmt.Sprintf("the payload has %d bytes", len(p.Data)),
			Remedy:  fmt.Sprintf("use at most %d, and store larger data elsewhere", maxPayload),
		}
	}
	return nil
}

// JsonNull is the encoding of an empty payload.
const JsonNull = "null"

// base64Key is the JSON object key for a payload that cannot be embedded as JSON.
const base64Key = "$base64"

// maxEmbeddedDepth is the deepest nesting of a payload that is embedded in other JSON. Package json
// rejects a document with more than 10,000 levels, including the levels around the payload.
const maxEmbeddedDepth = 9_900

// MarshalJSON returns the payload itself or {"$base64": "..."}, as core.Payload.MarshalJSON documents.
func (p Payload) MarshalJSON() ([]byte, error) {
	switch {
	case p.Err != nil:
		return nil, p.Err
	case len(p.Data) == 0:
		return []byte(JsonNull), nil
	case (p.Rewritable || spellingOf(p.Data) == canonical) && embeddable(p.Data) && !isBase64Object(p.Data):
		return p.Data, nil
	}
	return json.Marshal(map[string]string{base64Key: base64.StdEncoding.EncodeToString(p.Data)})
}

// UnmarshalJSON decodes the format written by MarshalJSON.
func (p *Payload) UnmarshalJSON(b []byte) error {
	*p = Payload{}
	if bytes.Equal(bytes.TrimSpace(b), []byte(JsonNull)) {
		return nil
	}
	if !isBase64Object(b) {
		*p = jsonValue(slices.Clone(b))
		if len(p.Data) > maxPayload { // an encoder may have enlarged a payload that was accepted
			*p = jsonValue(unescapeHTML(p.Data))
		}
		return p.Err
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
	p.Data = data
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
