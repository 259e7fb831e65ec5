package handlers

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A payload refers to a parameter as ${params.NAME}. A reference must be a whole argument, a whole
// query value or a whole JSON value, so a value is never combined with text that gives it a meaning.
// In a job without parameters, the same characters are ordinary text.

// paramVariable is the prefix of the environment variables that hold the values.
const paramVariable = "BELFRY_PARAM_"

func variableOf(param string) string { return paramVariable + strings.ToUpper(param) }

var (
	wholeReference   = regexp.MustCompile(`^\$\{params\.([^{}]*)\}$`)
	anyReference     = regexp.MustCompile(`\$\{\s*params?\.`) // includes the likeliest misspellings
	anyVariable      = regexp.MustCompile(paramVariable + `\w+`)
	expandedVariable = regexp.MustCompile(`(\$\{?|%)` + paramVariable)
	jsonString       = regexp.MustCompile(`"(?:[^"\\]|\\.)*"(\s*:)?`)
)

// A binder replaces the references in the payload of one run, and keeps the first error.
type binder struct {
	declared []core.Param
	values   map[string]string
	remedy   string // where the handler allows references
	err      error
}

func newBinder(run *core.Run, remedy string) *binder {
	return &binder{declared: run.DeclaredParams, values: run.Params.Map(), remedy: remedy}
}

func (b *binder) fail(field, problem, remedy string) {
	if b.err == nil {
		b.err = payloadError(field, problem, remedy)
	}
}

// forbid rejects any reference in text.
func (b *binder) forbid(field, text string) {
	if anyReference.MatchString(text) {
		b.fail(field, "a reference to a parameter is misplaced or misspelled", b.remedy)
	}
}

// forbidOutside rejects references in all other fields of a payload than the given ones.
func (b *binder) forbidOutside(payload any, allowed ...string) {
	var members map[string]json.RawMessage
	data, err := json.Marshal(payload)
	if err == nil {
		err = json.Unmarshal(data, &members)
	}
	if err != nil {
		b.fail("", err.Error(), "write a JSON object")
	}
	for _, field := range slices.Sorted(maps.Keys(members)) {
		if slices.Contains(allowed, field) {
			continue
		}
		b.forbid(field, string(members[field]))
		if expandedVariable.Match(members[field]) {
			b.fail(field, "a parameter's variable is not expanded here", b.remedy)
		}
	}
}

// referredTo returns the parameter that the whole of text refers to, or nil.
func (b *binder) referredTo(field, text string) *core.Param {
	match := wholeReference.FindStringSubmatch(text)
	if match == nil {
		b.forbid(field, text)
		return nil
	}
	i := slices.IndexFunc(b.declared, func(p core.Param) bool { return p.Name == match[1] })
	if i < 0 {
		b.fail(field, fmt.Sprintf("the job has no parameter %q", match[1]), "declare it in params, or correct the name")
		return nil
	}
	return &b.declared[i]
}

// paramVariables returns the run's values as environment variables.
func paramVariables(run *core.Run) (env []string) {
	for name, value := range run.Params.Map() {
		env = append(env, variableOf(name)+"="+value)
	}
	return env
}

// bind inserts the run's values into the query and the body. Both encodings escape "${", so the
// replacement of secrets, which follows, finds no reference in a value.
func (p *HTTPPayload) bind(run *core.Run) error {
	if len(run.DeclaredParams) == 0 {
		return nil
	}
	b := newBinder(run, `write ${params.NAME} as a whole query value, or as a whole string inside a JSON body`)
	b.forbidOutside(p, "url", "body")
	p.URL = b.bindQuery(p.URL)
	p.Body = b.bindJSON(p.Body)
	return b.err
}

func (b *binder) bindQuery(address string) string {
	sent, fragment, _ := strings.Cut(address, "#")
	target, query, hasQuery := strings.Cut(sent, "?")
	b.forbid("url", target)
	b.forbid("url", fragment)
	if !hasQuery {
		return address
	}
	pairs := strings.Split(query, "&")
	for i, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		b.forbid("url", key)
		if param := b.referredTo("url", value); param != nil {
			pairs[i] = key + "=" + url.QueryEscape(b.values[param.Name])
		}
	}
	return target + "?" + strings.Join(pairs, "&")
}

func (b *binder) bindJSON(body json.RawMessage) json.RawMessage {
	if len(body) == 0 || body[0] == '"' { // a string is sent as text, which has no escapes
		b.forbid("body", string(body))
		return body
	}
	return jsonString.ReplaceAllFunc(body, func(literal []byte) []byte {
		var text string
		if json.Unmarshal(literal, &text) != nil { // a key, with its colon
			b.forbid("body", string(literal))
			return literal
		}
		if param := b.referredTo("body", text); param != nil {
			return jsonValue(param, b.values[param.Name])
		}
		return literal
	})
}

var bareJSON = regexp.MustCompile(`^(true|false|-?[0-9]+)$`)

// jsonValue encodes an integer as a number and a boolean as such, or as null if it is empty.
func jsonValue(param *core.Param, value string) []byte {
	isString := param.Type != jobtype.ParamInteger && param.Type != jobtype.ParamBoolean
	switch {
	case !isString && value == "":
		return []byte("null")
	case !isString && bareJSON.MatchString(value):
		return []byte(value)
	}
	return []byte(`"` + strings.ReplaceAll(escapeJSON(value), "${", `\u0024{`) + `"`)
}

// bind appends the run's values to the message.
func (p *LogPayload) bind(run *core.Run) error {
	if len(run.DeclaredParams) == 0 {
		return nil
	}
	b := newBinder(run, "remove the reference, because all values are appended to the message")
	b.forbid("message", p.Message)
	p.Message += " " + run.Params.String()
	return b.err
}
