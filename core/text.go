package core

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

func enumText(kind string, names []string, v uint8) ([]byte, error) {
	if int(v) >= len(names) {
		return nil, &FieldError{Field: kind, Problem: fmt.Sprintf("%d is not a valid value", v), Remedy: "use one of the declared constants"}
	}
	return []byte(names[v]), nil
}

func enumValue(kind string, names []string, text []byte) (uint8, error) {
	for i, n := range names {
		if n == string(text) {
			return uint8(i), nil
		}
	}
	return 0, &FieldError{Field: kind, Problem: fmt.Sprintf("%q is not a valid value", text), Remedy: "use one of " + strings.TrimPrefix(strings.Join(names, ", "), ", ")}
}

func enumString(kind string, names []string, v uint8) string {
	if int(v) >= len(names) {
		return fmt.Sprintf("%s(%d)", kind, v)
	}
	return names[v]
}

// firstBytes returns at most the first n bytes of s, without splitting a character.
func firstBytes(s string, n int) string {
	s = validText(s)
	if len(s) <= n {
		return s
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// lastBytes returns at most the last n bytes of s, without splitting a character.
func lastBytes(s string, n int) string {
	s = validText(s)
	if len(s) <= n {
		return s
	}
	i := len(s) - n
	for i < len(s) && !utf8.RuneStart(s[i]) {
		i++
	}
	return s[i:]
}

// validText replaces each invalid UTF-8 byte in s with U+FFFD.
func validText(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	return strings.Map(func(r rune) rune { return r }, s) // Map decodes invalid bytes as U+FFFD
}
