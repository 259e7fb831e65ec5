package rpc

import (
	"bytes"
	"encoding/base64"
	"strings"

	"github.com/belfry-io/belfry/core"
)

// opaqueMark follows the base64 text of a payload that must not be treated as a JSON value. Older
// versions accept the mark, because base64 decoders skip line breaks.
const opaqueMark = "\n"

func encodePayload(p core.Payload) string {
	data := p.Bytes()
	text := base64.StdEncoding.EncodeToString(data)
	if embedded, _ := p.MarshalJSON(); len(data) > 0 && !bytes.Equal(embedded, data) {
		return text + opaqueMark
	}
	return text
}

func decodePayload(text string) (core.Payload, error) {
	data, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(data) == 0 {
		return core.Payload{}, err
	}
	if !strings.HasSuffix(text, opaqueMark) {
		if value := core.RawJSON(data); value.Len() == len(data) { // RawJSON must not change the bytes
			return value, nil
		}
	}
	return core.Bytes(data), nil
}
