package format

import (
	"fmt"
	"strings"
)

// MaxNamed is the number of items that a message lists.
const MaxNamed = 5

// Abbreviate lists the first [MaxNamed] names, followed by the number of the others.
func Abbreviate(names []string) string {
	text := strings.Join(names[:min(len(names), MaxNamed)], ", ")
	if len(names) > MaxNamed {
		text += fmt.Sprintf(" and %d others", len(names)-MaxNamed)
	}
	return text
}
