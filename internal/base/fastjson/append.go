package fastjson

import (
	"strconv"
	"unicode/utf8"
)

// AppendText appends a string field unless v is empty. The key must include its punctuation, as in
// `,"name":`, so that it can be appended with a single copy. The other functions that append fields
// take keys in the same format.
func AppendText(b []byte, key, v string) []byte {
	if v == "" {
		return b
	}
	return AppendString(append(b, key...), v)
}

// AppendNumber appends an unsigned integer field unless v is 0.
func AppendNumber(b []byte, key string, v uint64) []byte {
	if v == 0 {
		return b
	}
	return strconv.AppendUint(append(b, key...), v, 10)
}

// AppendInt appends a signed integer field unless v is 0.
func AppendInt(b []byte, key string, v int64) []byte {
	if v == 0 {
		return b
	}
	return strconv.AppendInt(append(b, key...), v, 10)
}

// AppendList appends an array field unless list is empty. It calls item to append each element.
func AppendList[T any](b []byte, key string, list []T, item func([]byte, *T) []byte) []byte {
	if len(list) == 0 {
		return b
	}
	b = append(append(b, key...), '[')
	for i := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = item(b, &list[i])
	}
	return append(b, ']')
}

// AppendUnless appends null if none is true, and v otherwise.
func AppendUnless(b []byte, none bool, v int64) []byte { //nolint:revive // none is part of the optional value, not a mode
	if none {
		return append(b, "null"...)
	}
	return strconv.AppendInt(b, v, 10)
}

// AppendThousandths appends m/1000 as a decimal number without trailing zeros.
func AppendThousandths(b []byte, m int64) []byte {
	if m < 0 {
		b, m = append(b, '-'), -m
	}
	b = strconv.AppendInt(b, m/1000, 10)
	frac := m % 1000
	if frac == 0 {
		return b
	}
	b = append(b, '.', '0'+byte(frac/100), '0'+byte(frac/10%10), '0'+byte(frac%10))
	for b[len(b)-1] == '0' {
		b = b[:len(b)-1]
	}
	return b
}

// AppendString appends s as a quoted JSON string. Like encoding/json, it replaces each invalid
// UTF-8 byte with U+FFFD. jsontext.AppendQuote is slower, and spells \b and \f differently from
// stored states.
func AppendString(b []byte, s string) []byte {
	b = append(b, '"')
	start := 0
	for i := 0; i < len(s); {
		c := s[i]
		if c >= ' ' && c < utf8.RuneSelf && c != '"' && c != '\\' {
			i++
			continue
		}
		if c < utf8.RuneSelf {
			b = appendEscape(append(b, s[start:i]...), c)
			i++
			start = i
			continue
		}
		r, n := utf8.DecodeRuneInString(s[i:])
		if r == utf8.RuneError && n == 1 {
			b = utf8.AppendRune(append(b, s[start:i]...), utf8.RuneError)
			start = i + n
		}
		i += n
	}
	return append(append(b, s[start:]...), '"')
}

// appendEscape appends the JSON escape sequence for c.
func appendEscape(b []byte, c byte) []byte {
	const hex = "0123456789abcdef"
	switch c {
	case '"', '\\':
		return append(b, '\\', c)
	case '\n':
		return append(b, '\\', 'n')
	case '\r':
		return append(b, '\\', 'r')
	case '\t':
		return append(b, '\\', 't')
	}
	return append(b, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
}
