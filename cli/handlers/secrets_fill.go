package handlers

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/secretref"
)

// This file inserts secrets into the fields that a payload opens to them. See package secretref.

// checkSecretFields rejects a payload that does not state where its secrets go.
func checkSecretFields(handler string, run *core.Run) error {
	if p := secretref.Check(handler, run.Payload.Bytes()); p != nil {
		return payloadError(p.Field, p.Problem, p.Remedy)
	}
	return nil
}

// opens reports whether references are replaced in a field. Without a list, checkSecretFields has
// ensured that all references are in the usual places.
func (k *runSecrets) opens(field string) bool {
	if k.fields == nil {
		return field != "stdin" && field != "body"
	}
	return slices.Contains(k.fields, field)
}

// fill replaces each ${name} in an open field with the value of that secret. It leaves other ${...}
// references unchanged, because they may be shell variables.
func (k *runSecrets) fill(field, text string) string {
	return k.replace(field, text, func(value string) string { return value })
}

// fillAll is like fill for each member of the field "env" or "headers".
func (k *runSecrets) fillAll(field string, texts map[string]string) map[string]string {
	filled := make(map[string]string, len(texts))
	for name, text := range texts {
		filled[name] = k.fill(field+"."+name, text)
	}
	return filled
}

// fillBody is like fill for the strings in a JSON body. It escapes the inserted secrets.
func (k *runSecrets) fillBody(body json.RawMessage) json.RawMessage {
	if len(k.fields) == 0 {
		return body
	}
	var filled []byte
	d := jsontext.NewDecoder(bytes.NewReader(body), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	for {
		start := d.InputOffset()
		if _, err := d.ReadToken(); err != nil { // the end, because the payload is valid JSON
			return append(filled, body[start:]...)
		}
		token := string(body[start:d.InputOffset()])
		if strings.Contains(token, "${") {
			token = k.replace(k.bodyField(d.StackPointer()), token, escapeJSON)
		}
		filled = append(filled, token...)
	}
}

// bodyField returns the listed field that contains a part of the body, such as "body.auth" for
// /auth/key. It returns "body" if the list has no narrower one.
func (k *runSecrets) bodyField(part jsontext.Pointer) string {
	path := []string{"body"}
	for name := range part.Tokens() {
		if strings.Contains(name, ".") { // a user's key must not pass for a path
			break
		}
		path = append(path, name)
		if field := strings.Join(path, "."); k.opens(field) {
			return field
		}
	}
	return "body"
}

// escapeJSON returns text as a JSON string without the surrounding quotes.
func escapeJSON(text string) string {
	quoted, _ := jsonv2.Marshal(text, jsontext.AllowInvalidUTF8(true), jsontext.EscapeForJS(true)) //nolint:errchkjson // a string always encodes
	return string(quoted[1 : len(quoted)-1])
}

func (k *runSecrets) replace(field, text string, form func(string) string) string {
	var b strings.Builder
	for _, p := range k.split(field, text) {
		if p.secret == "" {
			b.WriteString(p.text)
		} else {
			b.WriteString(form(p.text))
		}
	}
	return b.String()
}

// A piece is either literal text of a field or the value of a secret that the field refers to.
type piece struct {
	text   string
	secret string // the secret's name; empty for literal text
}

// split divides the text of an open field at its references to secrets, and marks those secrets and the
// field as used. The text of any other field is one literal piece.
func (k *runSecrets) split(field, text string) []piece {
	if !k.opens(field) {
		return []piece{{text: text}}
	}
	var pieces []piece
	for {
		before, after, found := strings.Cut(text, "${")
		pieces = append(pieces, piece{text: before})
		if !found {
			return pieces
		}
		name, rest, closed := strings.Cut(after, "}")
		value, ok := k.values[name]
		if !closed || !ok {
			pieces = append(pieces, piece{text: "${"})
			text = after
			continue
		}
		k.used[name] = true
		k.filled[field] = true
		pieces = append(pieces, piece{text: value, secret: name})
		text = rest
	}
}

// unused returns an error if a listed field has no reference, or if no open field refers to a declared
// secret. The usual cause is a misspelled name. usual names the places that need no list, and examples
// names fields that a list can have.
func (k *runSecrets) unused(usual, examples string) error {
	for _, field := range k.fields {
		if !k.filled[field] {
			return payloadError("secrets_in", fmt.Sprintf("%q is not a field that refers to a secret", field), "remove it, or name a field such as "+examples)
		}
	}
	if k.fields != nil {
		usual = "in a field that secrets_in lists"
	}
	for _, name := range slices.Sorted(maps.Keys(k.values)) {
		if !k.used[name] {
			return payloadError("secrets."+name, "the secret is never used", fmt.Sprintf("write ${%s} %s, or remove the secret", name, usual))
		}
	}
	return nil
}
