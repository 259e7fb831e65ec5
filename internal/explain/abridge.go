package explain

import (
	"fmt"

	"github.com/belfry-io/belfry/internal/base/textutil"
)

// MaxMessage is the number of bytes that a server keeps of one error message.
const MaxMessage = 1 << 10

// Abridge keeps at most limit bytes of text, and replaces the rest with a note. It removes the
// middle, because an error that quotes a long value states the cause and the remedy after it.
func Abridge(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	text = textutil.Valid(text)
	head, tail := textutil.Head(text, limit/2), textutil.Tail(text, limit/2)
	return fmt.Sprintf("%s...(%d bytes omitted)...%s", head, len(text)-len(head)-len(tail), tail)
}
