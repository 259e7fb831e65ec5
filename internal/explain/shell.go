package explain

import (
	"regexp"
	"strings"
)

// shellSafe matches the words that no shell interprets. Zsh expands a leading "=" to a path.
var shellSafe = regexp.MustCompile(`^(=|[\w./:@%+,-][\w./:=@%+,-]*)$`)

// ShellQuote returns text as one word of a shell command line. It adds quotes only if necessary.
func ShellQuote(text string) string {
	if shellSafe.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
