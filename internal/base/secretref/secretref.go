// Package secretref decides where the payload of an exec or http job may refer to a secret.
//
// A payload's "secrets_in" field lists the fields in which a pod replaces ${name}, and all other
// fields are literal. The list is optional if each secret has a single reference, in the URL, in a
// header or as the whole value of a variable. That reference cannot come from a user's text, because a
// payload must use each secret that it declares.
//
// Releases up to 0.6.0 replace references in all fields. Both rules agree on every payload that needs
// no list, and [Check] keeps any other payload without a list from being stored. A stored payload that
// lacks its list therefore has the old meaning, which [Upgrade] spells out.
package secretref

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	execHandler = "exec"
	httpHandler = "http"
)

// payload holds the fields of both handlers that can have references. It is decoded by the same
// package as in the handlers, so that both read a text in the same way.
type payload struct {
	Secrets   map[string]string `json:"secrets"`
	SecretsIn []string          `json:"secrets_in"`

	URL     string            `json:"url"`
	Headers map[string]string `json:"headers"`
	Body    json.RawMessage   `json:"body"`
	Env     map[string]string `json:"env"`
	Stdin   string            `json:"stdin"`

	LiteralBody  json.RawMessage `json:"literal_body"`  // only in stored payloads
	LiteralStdin json.RawMessage `json:"literal_stdin"` // only in stored payloads
}

// Applies reports whether a handler's payloads can refer to secrets.
func Applies(handler string) bool { return handler == execHandler || handler == httpHandler }

// decode returns nil for another handler's payload, and for a payload that its handler rejects anyway.
func decode(handler string, data []byte) *payload {
	var p payload
	if !Applies(handler) || json.Unmarshal(data, &p) != nil {
		return nil
	}
	return &p
}

// References returns the reference to each secret that a payload declares, in sorted order.
func References(handler string, data []byte) (references []string) {
	if p := decode(handler, data); p != nil {
		for _, name := range slices.Sorted(maps.Keys(p.Secrets)) {
			references = append(references, "${"+name+"}")
		}
	}
	return references
}

// A Problem describes why a payload is invalid.
type Problem struct{ Field, Problem, Remedy string }

// Check returns a problem if the payload does not state where its secrets go, and otherwise nil.
func Check(handler string, data []byte) *Problem {
	p := decode(handler, data)
	if p == nil {
		return nil
	}
	if field, literal := p.literal(handler); literal != nil {
		return &Problem{
			Field: "literal_" + field, Problem: "this field no longer exists, because " + field + " is literal",
			Remedy: "rename it to " + field + `, and if the payload has secrets, list the fields that use them in "secrets_in"`,
		}
	}
	return p.checkImplicit()
}

// checkImplicit returns a problem if the payload lacks "secrets_in" but needs it.
func (p *payload) checkImplicit() *Problem {
	if p.SecretsIn != nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(p.Secrets)) {
		reference := "${" + name + "}"
		fields, count := p.fieldsWith(reference)
		if count == 0 || count == 1 && p.isUsualPlace(fields[0], reference) {
			continue
		}
		return &Problem{
			Field: "secrets_in", Problem: fmt.Sprintf("%s appears in %s, where it could be either text or the secret", reference, strings.Join(fields, " and ")),
			Remedy: `add "secrets_in" with a list of the fields that may receive secrets; all other fields are passed on unchanged`,
		}
	}
	return nil
}

func (p *payload) isUsualPlace(field, reference string) bool {
	if variable, ok := strings.CutPrefix(field, "env."); ok {
		return p.Env[variable] == reference
	}
	return field != "body" && field != "stdin"
}

// fieldsWith returns the sorted names of the fields that contain a reference, and how often it occurs.
func (p *payload) fieldsWith(reference string) (fields []string, count int) {
	search := func(field, text string) {
		if n := strings.Count(text, reference); n > 0 {
			fields = append(fields, field)
			count += n
		}
	}
	search("url", p.URL)
	search("body", string(p.Body))
	search("stdin", p.Stdin)
	for name, text := range p.Headers {
		search("headers."+name, text)
	}
	for name, text := range p.Env {
		search("env."+name, text)
	}
	slices.Sort(fields)
	return fields, count
}

// literal returns the name of the handler's input field, and the value of its literal twin or nil.
func (p *payload) literal(handler string) (field string, value json.RawMessage) {
	if handler == httpHandler {
		return "body", p.LiteralBody
	}
	return "stdin", p.LiteralStdin
}
