package secretref

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"slices"
	"strings"
)

// Upgrade rewrites a payload that release 0.6.0 or an earlier one has stored, so that it keeps its
// meaning. It returns false if the payload needs no change, or was invalid in those releases too.
func Upgrade(handler string, stored []byte) ([]byte, bool) {
	old := decode(handler, stored)
	if old == nil || old.SecretsIn != nil {
		return nil, false
	}
	upgraded, current := stored, old
	field, literal := old.literal(handler)
	if literal != nil {
		var ok bool
		if upgraded, ok = old.withoutLiteral(stored, field, literal); !ok {
			return nil, false
		}
		if current = decode(handler, upgraded); current == nil {
			return nil, false
		}
	}
	if current.checkImplicit() == nil {
		return upgraded, literal != nil
	}
	list, err := json.Marshal(old.fieldsWithSecrets())
	if err != nil {
		return nil, false
	}
	end := bytes.LastIndexByte(upgraded, '}')
	return slices.Concat(upgraded[:end], []byte(`,"secrets_in":`), list, upgraded[end:]), true
}

// fieldsWithSecrets returns the fields in which the old releases replace a reference. It is never nil.
func (p *payload) fieldsWithSecrets() []string {
	all := []string{}
	for name := range p.Secrets {
		fields, _ := p.fieldsWith("${" + name + "}")
		all = append(all, fields...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// withoutLiteral moves the value of a field's literal twin into that field. It returns false if both
// have a value.
func (p *payload) withoutLiteral(stored []byte, field string, literal json.RawMessage) ([]byte, bool) {
	twin := "literal_" + field
	if isNull(literal) || field == "stdin" && string(literal) == `""` {
		return rewriteMembers(stored, twin, "", "")
	}
	if !isNull(p.Body) || p.Stdin != "" {
		return nil, false
	}
	return rewriteMembers(stored, field, twin, field)
}

func isNull(value json.RawMessage) bool { return len(value) == 0 || string(value) == "null" }

// rewriteMembers drops one member of a JSON object, and renames another unless to is empty. All values
// keep their exact text, because a server may check a signature of the body.
func rewriteMembers(object []byte, drop, from, to string) ([]byte, bool) {
	d := jsontext.NewDecoder(bytes.NewReader(object), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if _, err := d.ReadToken(); err != nil {
		return nil, false
	}
	var members [][]byte
	for d.PeekKind() == '"' {
		key, err := d.ReadToken()
		if err != nil {
			return nil, false
		}
		name := key.String()
		value, err := d.ReadValue()
		if err != nil {
			return nil, false
		}
		if strings.EqualFold(name, drop) {
			continue
		}
		if to != "" && strings.EqualFold(name, from) {
			name = to
		}
		quoted, err := jsontext.AppendQuote(nil, name)
		if err != nil {
			return nil, false
		}
		members = append(members, slices.Concat(quoted, []byte(":"), []byte(value)))
	}
	return slices.Concat([]byte("{"), bytes.Join(members, []byte(",")), []byte("}")), true
}
