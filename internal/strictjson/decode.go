// Package strictjson reads the JSON that users write: request bodies, tasks and payloads. It rejects
// invalid UTF-8, duplicate keys and unknown fields, and its errors name the field in JSON terms.
package strictjson

import (
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"

	"github.com/belfry-io/belfry/core"
)

// Decode decodes one JSON value into v, and ignores the case of field names. It returns an [*Error]
// for the first mistake.
func Decode(data []byte, v any, options ...json.Options) error {
	err := json.Unmarshal(data, v,
		json.RejectUnknownMembers(true),
		json.MatchCaseInsensitiveNames(true),
		jsonv1.MatchCaseSensitiveDelimiter(true),
		json.JoinOptions(options...),
	)
	if err != nil {
		return describe(err)
	}
	return nil
}

// DecodeTask is like [Decode], but the names of a task's fields must match exactly.
func DecodeTask(data []byte, task *core.Task) error {
	return Decode(data, task, json.MatchCaseInsensitiveNames(false))
}

// Check is like [Decode] for a value of any structure.
func Check(data []byte) error { return Decode(data, new(jsontext.Value)) }
