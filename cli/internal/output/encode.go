package output

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/belfry-io/belfry/internal/base/fastjson"
	"github.com/belfry-io/belfry/internal/termtext"
)

// Values of --output.
const (
	FormatTable = "table"
	FormatJSON  = "json"
	FormatYAML  = "yaml"
)

// WrapWriteError adds context to an error from writing the output. It returns nil if err is nil.
func WrapWriteError(err error) error {
	if err != nil {
		return fmt.Errorf("write the output: %w", err)
	}
	return nil
}

// Marshal encodes v as JSON without escaping "<", ">" and "&", so that the output is readable. It
// undoes the escapes after encoding, because types with their own MarshalJSON method add them
// regardless of the encoder's settings.
func Marshal(v any) ([]byte, error) {
	data, err := json.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("encode the output: %w", err)
	}
	return escapeControls(ReadableJSON(data)), nil
}

// Encode returns v as indented JSON or as YAML.
func Encode(v any, format string) ([]byte, error) {
	compact, err := Marshal(v)
	if err != nil {
		return nil, err
	}
	data := append(fastjson.Indent(compact), '\n')
	if format == FormatYAML {
		if data, err = ToYAML(data); err != nil {
			return nil, fmt.Errorf("encode the output: %w", err)
		}
	}
	return data, nil
}

// escapeControls escapes the terminal control characters that JSON allows unescaped. They can occur
// only inside strings.
func escapeControls(data []byte) []byte {
	if !bytes.ContainsFunc(data, termtext.IsControl) {
		return data
	}
	var out bytes.Buffer
	for _, r := range string(data) {
		if termtext.IsControl(r) {
			fmt.Fprintf(&out, `\u%04x`, r)
			continue
		}
		out.WriteRune(r)
	}
	return out.Bytes()
}

// Merged encodes as one JSON object with the fields of both First and Second. Commands use it to
// add fields to a type from package core.
type Merged struct{ First, Second any }

// MarshalJSON implements json.Marshaler.
func (j Merged) MarshalJSON() ([]byte, error) {
	first, err := Marshal(j.First)
	if err != nil {
		return nil, err
	}
	second, err := Marshal(j.Second)
	if err != nil {
		return nil, err
	}
	return slices.Concat(first[:len(first)-1], []byte{','}, second[1:]), nil // neither object is empty
}

// ReadableJSON undoes the HTML escaping of "<", ">" and "&" in JSON. It consumes escaped
// backslashes, so that they start no escape sequence. Decoding and encoding the text again would also
// change the other escapes of a payload.
func ReadableJSON(data []byte) []byte {
	if !bytes.Contains(data, []byte(`\u00`)) {
		return data
	}
	return []byte(strings.NewReplacer(`\\`, `\\`, `\u003c`, "<", `\u003e`, ">", `\u0026`, "&").Replace(string(data)))
}

// ToYAML converts JSON to block-style YAML and keeps the order of the fields. Converting from JSON
// ensures that both formats use the same field names, durations and enum values.
func ToYAML(data []byte) ([]byte, error) {
	var doc yaml.Node
	if err := yaml.Unmarshal(data, &doc); err != nil {
		return nil, fmt.Errorf("parse JSON: %w", err)
	}
	useBlockStyle(&doc, 0)
	var out bytes.Buffer
	enc := yaml.NewEncoder(&out)
	enc.SetIndent(2)
	if err := enc.Encode(&doc); err != nil {
		return nil, fmt.Errorf("write yaml: %w", err)
	}
	return out.Bytes(), nil
}

// useBlockStyle clears the flow and quoting styles that were parsed from JSON. The encoder adds
// quotes where they are needed. Empty or deeply nested lists and maps keep the flow style.
func useBlockStyle(n *yaml.Node, depth int) {
	if depth > fastjson.MaxIndented {
		return
	}
	if n.Kind == yaml.ScalarNode || len(n.Content) > 0 {
		n.Style = 0
	}
	for _, child := range n.Content {
		useBlockStyle(child, depth+1)
	}
}
