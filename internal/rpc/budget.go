package rpc

import (
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/fastjson"
)

// A short request can decode to a great deal of memory: each "{}," in a list of jobs becomes a map
// and then a Job. These limits leave room for the largest request that [Client.PutAll] sends.
const (
	maxParsedBytes  = 128 << 20 // estimated size of the generic JSON values
	maxDecodedBytes = 64 << 20  // size of the slices in the arguments

	objectBytes = 300 // estimated size of a parsed object
	valueBytes  = 50  // estimated size of any other parsed value or key
)

func errTooManyValues() error {
	return &core.FieldError{Field: "body", Problem: "the request has too many values", Remedy: "split it into smaller requests"}
}

// parsedSize estimates how much memory the JSON text needs once it is parsed into generic values.
func parsedSize(text []byte) int {
	size := 0
	for i := range fastjson.Punctuation(text) {
		switch text[i] {
		case '{':
			size += objectBytes
		case '[', ',', ':':
			size += valueBytes
		}
	}
	return size
}
