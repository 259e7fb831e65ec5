package cmdutil

import (
	"encoding/json/jsontext"
	"strings"

	"github.com/belfry-io/belfry/core"
)

// maxPayloadFile limits how many bytes of a payload file are read. Package core enforces a lower
// limit later.
const maxPayloadFile = 1 << 20

// ReadPayload parses the value of --payload, which is literal JSON, @FILE, or - for standard input.
func (env *Env) ReadPayload(text string) (core.Payload, error) {
	data := []byte(text)
	name, isFile := strings.CutPrefix(text, "@")
	if isFile || text == "-" {
		switch {
		case text == "-":
			name = text
		case name == "":
			return core.Payload{}, Usagef("--payload: the file name after \"@\" is missing; use @payload.json, or \"-\" for standard input")
		}
		read, err := env.ReadInput(name, maxPayloadFile)
		if err != nil {
			return core.Payload{}, Usagef("--payload: %w", err)
		}
		data = read
	}
	value := jsontext.Value(data)
	if err := value.Compact(jsontext.AllowDuplicateNames(false), jsontext.AllowInvalidUTF8(false)); err != nil {
		return core.Payload{}, Usagef("--payload: invalid JSON: %w; use '{\"key\":\"value\"}', @FILE, or \"-\" for standard input", err)
	}
	return core.RawJSON(value), nil
}
