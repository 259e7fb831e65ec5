package fastjson

import (
	"bytes"
	"strings"
)

// MaxIndented is the number of levels of JSON or YAML output that are indented. Indenting every
// level would make the size of the output quadratic in the depth.
const MaxIndented = 20

// Indent formats valid JSON like json.Indent with two spaces, but it writes each value below
// [MaxIndented] levels on one line.
func Indent(data []byte) []byte {
	out := make([]byte, 0, 2*len(data))
	margin := "\n" + strings.Repeat("  ", MaxIndented)
	start := 0
	opened := 0 // depth of the previous character if it opens an indented value
	for i, depth := range Punctuation(data) {
		c, value := data[i], bytes.TrimSpace(data[start:i])
		closes := c == ']' || c == '}'
		empty := opened > 0 && closes && len(value) == 0
		if opened > 0 && !empty {
			out = append(out, margin[:1+2*opened]...)
		}
		out = append(out, value...)
		indented := depth <= MaxIndented
		if indented && closes && !empty {
			out = append(out, margin[:1+2*(depth-1)]...)
		}
		out = append(out, c)
		start, opened = i+1, 0
		switch {
		case !indented, closes:
		case c == ',':
			out = append(out, margin[:1+2*depth]...)
		case c == ':':
			out = append(out, ' ')
		default:
			opened = depth
		}
	}
	return append(out, bytes.TrimSpace(data[start:])...)
}
