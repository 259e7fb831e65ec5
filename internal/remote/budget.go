package remote

import "github.com/belfry-io/belfry/core"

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
	size, quoted := 0, false
	for i := 0; i < len(text); i++ {
		switch b := text[i]; {
		case b == '"':
			quoted = !quoted
		case quoted && b == '\\':
			i++
		case quoted:
		case b == '{':
			size += objectBytes
		case b == '[' || b == ',' || b == ':':
			size += valueBytes
		}
	}
	return size
}
