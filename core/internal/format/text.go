package format

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// FirstBytes returns at most the first n bytes of s, without splitting a character.
func FirstBytes(s string, n int) string {
	s = ValidText(s)
	if len(s) <= n {
		return s
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// LastBytes returns at most the last n bytes of s, without splitting a character.
func LastBytes(s string, n int) string {
	s = ValidText(s)
	if len(s) <= n {
		return s
	}
	i := len(s) - n
	for i < len(s) && !utf8.RuneStart(s[i]) {
		i++
	}
	return s[i:]
}

// ValidText replaces each invalid UTF-8 byte in s with U+FFFD.
func ValidText(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	return strings.Map(func(r rune) rune { return r }, s) // Map decodes invalid bytes as U+FFFD
}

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
