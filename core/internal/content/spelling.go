package content

import (
	"bytes"
	"strconv"
	"strings"
)

// unescapeHTML undoes the escaping with which package json makes a text safe for HTML. It consumes
// escaped backslashes, so that they start no escape sequence.
func unescapeHTML(text []byte) []byte {
	r := strings.NewReplacer(`\\`, `\\`, `\u003c`, "<", `\u003e`, ">", `\u0026`, "&", `\u2028`, "\u2028", `\u2029`, "\u2029")
	return []byte(r.Replace(string(text)))
}

// A spelling says how far a JSON text is from the form that package json writes. Encoders and job
// files rewrite an embedded payload to that form, so only a canonical text passes them unchanged.
type spelling int

const (
	canonical spelling = iota
	compact            // some characters are escaped differently, or the text is null, which means no payload
	spaced             // there is white space between tokens
)

// spellingOf classifies a JSON text. It accepts any bytes, and does not validate them.
func spellingOf(text []byte) spelling {
	if string(text) == JsonNull {
		return compact
	}
	result, inString := canonical, false
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			inString = !inString
		case ' ', '\t', '\r', '\n':
			if !inString {
				return spaced
			}
		case '<', '>', '&':
			result = compact
		case '\\':
			i++
			if !isCanonicalEscape(text[i:]) {
				result = compact
			}
		}
	}
	if bytes.ContainsRune(text, '\u2028') || bytes.ContainsRune(text, '\u2029') {
		return compact
	}
	return result
}

// isCanonicalEscape reports whether package json writes the escape sequence at the start of rest,
// which follows a backslash.
func isCanonicalEscape(rest []byte) bool {
	const length = len("u0000")
	if len(rest) < length || rest[0] != 'u' {
		return !bytes.HasPrefix(rest, []byte("/"))
	}
	digits := rest[1:length]
	code, err := strconv.ParseUint(string(digits), 16, 16)
	if err != nil || bytes.ContainsAny(digits, "ABCDEF") {
		return false
	}
	switch code {
	case '<', '>', '&', '\u2028', '\u2029':
		return true
	case '\b', '\f', '\n', '\r', '\t':
		return false
	}
	return code < ' '
}
