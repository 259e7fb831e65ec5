package termtext

import (
	"bytes"
	"fmt"
	"strconv"
)

// A Color is an entry of the 256-color palette or an RGB value. The zero value is the default
// color. Its text format is "#rrggbb".
type Color uint32

const (
	palette Color = 1 << 24 // the low byte is an index
	rgb     Color = 2 << 24 // the low three bytes are red, green and blue
)

// value returns c as 0xrrggbb.
func (c Color) value() uint32 {
	n := uint32(c & 0xff)
	switch {
	case c&palette == 0:
		return uint32(c & 0xffffff)
	case n < 16:
		return [...]uint32{
			0x000000, 0xcd0000, 0x00a000, 0xc4a000, 0x2060e0, 0xb030b0, 0x00a0b0, 0xc0c0c0,
			0x808080, 0xff3030, 0x20d020, 0xf0d000, 0x5090ff, 0xf050f0, 0x20d0e0, 0xffffff,
		}[n]
	case n < 232:
		levels := [...]uint32{0, 95, 135, 175, 215, 255}
		n -= 16
		return levels[n/36]<<16 | levels[n/6%6]<<8 | levels[n%6]
	}
	return (8 + 10*(n-232)) * 0x010101
}

// MarshalText implements [encoding.TextMarshaler].
func (c Color) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "#%06x", c.value()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (c *Color) UnmarshalText(text []byte) error {
	digits, ok := bytes.CutPrefix(text, []byte("#"))
	n, err := strconv.ParseUint(string(digits), 16, 24)
	if !ok || len(digits) != 6 || err != nil {
		return fmt.Errorf("%q is not a color; use the format #rrggbb", text)
	}
	*c = rgb | Color(n)
	return nil
}

// sgr returns the parameters that select c. The base is 30 for text and 40 for the background.
func (c Color) sgr(base Color) string {
	n := c & 0xff
	switch {
	case c == 0:
		return ""
	case c&rgb != 0:
		return fmt.Sprintf(";%d;2;%d;%d;%d", base+8, c>>16&0xff, c>>8&0xff, n)
	case n < 8:
		return fmt.Sprintf(";%d", base+n)
	case n < 16:
		return fmt.Sprintf(";%d", base+60+n-8)
	}
	return fmt.Sprintf(";%d;5;%d", base+8, n)
}

// A Style is the appearance of text. Blinking and concealed text are shown as ordinary text.
type Style struct {
	Color      Color `json:"color,omitempty"`
	Background Color `json:"background,omitempty"`
	Bold       bool  `json:"bold,omitempty"`
	Dim        bool  `json:"dim,omitempty"`
	Italic     bool  `json:"italic,omitempty"`
	Underline  bool  `json:"underline,omitempty"`
	Inverse    bool  `json:"inverse,omitempty"`
	Strike     bool  `json:"strike,omitempty"`
}

const reset = "\x1b[0m"

// sequence returns the SGR sequence that changes the default style to s.
func (s Style) sequence() string {
	var params []byte
	for code, on := range [...]bool{1: s.Bold, 2: s.Dim, 3: s.Italic, 4: s.Underline, 7: s.Inverse, 9: s.Strike} {
		if on {
			params = fmt.Appendf(params, ";%d", code)
		}
	}
	params = append(params, s.Color.sgr(30)+s.Background.sgr(40)...)
	if len(params) == 0 {
		return ""
	}
	return "\x1b[" + string(params[1:]) + "m"
}

// apply changes s according to the parameters of an SGR sequence, such as "1;38;5;208".
func (s *Style) apply(params []byte) {
	fields := bytes.Split(params, []byte(";"))
	for len(fields) > 0 {
		first, sub, hasSub := bytes.Cut(fields[0], []byte(":"))
		code := number(first)
		fields = fields[1:]
		switch {
		case code == 4 && hasSub: // the shape of the underline
			s.Underline = number(sub) != 0
		case code != 38 && code != 48 && code != 58:
			s.set(code)
		case hasSub:
			args := bytes.Split(sub, []byte(":"))
			if len(args) > 4 { // 38:2:SPACE:R:G:B names a color space
				args = append(args[:1], args[2:]...)
			}
			s.setExtended(code, args)
		default:
			fields = fields[s.setExtended(code, fields):]
		}
	}
}

// set applies an SGR parameter that has no arguments.
func (s *Style) set(code int) {
	switch code {
	case 0:
		*s = Style{}
	case 1:
		s.Bold = true
	case 2:
		s.Dim = true
	case 22:
		s.Bold = false
		s.Dim = false
	case 3, 23:
		s.Italic = code == 3
	case 4, 21, 24:
		s.Underline = code != 24
	case 7, 27:
		s.Inverse = code == 7
	case 9, 29:
		s.Strike = code == 9
	case 39:
		s.Color = 0
	case 49:
		s.Background = 0
	default:
		s.setBasic(code)
	}
}

// setBasic applies code if it selects one of the 16 basic colors.
func (s *Style) setBasic(code int) {
	index := code % 10
	if index < 0 || index > 7 {
		return
	}
	color := palette | Color(index)
	switch code / 10 {
	case 3:
		s.Color = color
	case 4:
		s.Background = color
	case 9:
		s.Color = color + 8
	case 10:
		s.Background = color + 8
	}
}

// setExtended applies "5;INDEX" or "2;R;G;B" to the color that code selects, and returns the number
// of arguments that it consumed. It ignores the color of underlines, whose code is 58.
func (s *Style) setExtended(code int, args [][]byte) int {
	var color Color
	var used int
	switch {
	case len(args) >= 2 && number(args[0]) == 5:
		color = palette | channel(args[1])
		used = 2
	case len(args) >= 4 && number(args[0]) == 2:
		color = rgb | channel(args[1])<<16 | channel(args[2])<<8 | channel(args[3])
		used = 4
	default:
		return len(args)
	}
	switch code {
	case 38:
		s.Color = color
	case 48:
		s.Background = color
	}
	return used
}

func channel(digits []byte) Color { return Color(min(number(digits), 255) & 0xff) }

// number parses the leading digits of a parameter. It returns at most [Width].
func number(param []byte) int {
	n := 0
	for _, b := range param {
		if b < '0' || b > '9' {
			break
		}
		n = min(n*10+int(b-'0'), Width)
	}
	return n
}
