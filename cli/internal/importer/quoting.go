package importer

import (
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/internal/explain"
)

// quotePart quotes part of an argument. An empty part stays empty.
func quotePart(text string) string {
	if text == "" {
		return ""
	}
	return explain.ShellQuote(text)
}

// A token is a word of a systemd directive, before and after unquoting.
type token struct{ raw, text string }

// splitWords splits a directive's value as systemd does. closed is false if a quote is left open.
func splitWords(line string) (words []token, closed bool) { return splitWith(line, unescapeC) }

// splitWith splits a line at unquoted blanks. unescape receives the text from a backslash on, and
// returns the value and length of the escape sequence.
func splitWith(line string, unescape func(string) (string, int)) (words []token, closed bool) {
	const blanks = " \t\n"
	quote := byte(0)
	for line = strings.TrimLeft(line, blanks); line != ""; {
		var text strings.Builder
		i := 0
		for ; i < len(line) && (quote != 0 || strings.IndexByte(blanks, line[i]) < 0); i++ {
			switch c := line[i]; {
			case c == '\\' && i+1 < len(line):
				value, size := unescape(line[i:])
				text.WriteString(value)
				i += size - 1
			case quote != 0 && c == quote:
				quote = 0
			case quote == 0 && (c == '"' || c == '\''):
				quote = c
			default:
				text.WriteByte(c)
			}
		}
		w := token{raw: line[:i], text: text.String()}
		if w.raw == `\;` {
			w.text = ";"
		}
		words, line = append(words, w), strings.TrimLeft(line[i:], blanks)
	}
	return words, quote == 0
}

// unescapeC decodes a C escape sequence or \s. An unknown sequence keeps its backslash.
func unescapeC(text string) (value string, size int) {
	switch text[1] {
	case 's':
		return " ", 2
	case '"', '\'':
		return text[1:2], 2
	}
	r, multibyte, rest, err := strconv.UnquoteChar(text, 0)
	switch {
	case err != nil:
		return text[:2], 2
	case multibyte:
		return string(r), len(text) - len(rest)
	}
	return string([]byte{byte(r & 0xff)}), len(text) - len(rest)
}
