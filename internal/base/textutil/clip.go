// Package textutil clips, compares and parses short texts.
package textutil

import (
	"strings"
	"unicode/utf8"
)

const ellipsis = "..."

// Valid replaces each invalid UTF-8 byte in s with U+FFFD.
func Valid(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	return strings.Map(func(r rune) rune { return r }, s) // Map decodes invalid bytes as U+FFFD
}

// Head returns at most the first n bytes of [Valid](s).
func Head(s string, n int) string {
	s = Valid(s)
	if len(s) <= n {
		return s
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// Tail returns at most the last n bytes of [Valid](s).
func Tail(s string, n int) string {
	s = Valid(s)
	if len(s) <= n {
		return s
	}
	i := len(s) - n
	for i < len(s) && !utf8.RuneStart(s[i]) {
		i++
	}
	return s[i:]
}

// Clip returns s as valid UTF-8 of at most limit bytes, which must be at least 3. A shortened text
// ends with an ellipsis.
func Clip(s string, limit int) string {
	if s = strings.ToValidUTF8(s, "\uFFFD"); len(s) <= limit {
		return s
	}
	return Excerpt(s, limit-len(ellipsis))
}

// Excerpt is for quoting input in a message. It returns s unchanged if s has at most n bytes, and
// otherwise its [Head] followed by an ellipsis.
func Excerpt(s string, n int) string {
	if len(s) <= n {
		return s
	}
	return Head(s, n) + ellipsis
}
