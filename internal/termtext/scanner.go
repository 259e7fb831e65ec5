package termtext

import (
	"strings"
	"unicode"
)

const (
	esc = 0x1b
	bel = 0x07

	// maxSequence is the length at which an escape sequence counts as unterminated. The bytes that
	// follow are text again.
	maxSequence = 4096
)

// A Class is the role of one byte of output.
type Class uint8

// The classes of bytes.
const (
	Text       Class = iota // part of a character, which can be a control character
	Sequence                // part of an escape sequence
	controlEnd              // the final byte of a control sequence (CSI)
	escapeEnd               // the second and final byte of an escape sequence
)

type state uint8

const (
	inText         state = iota
	inEscape             // after ESC
	inIntermediate       // after ESC and an intermediate byte, as in ESC ( B
	inControl            // after ESC [
	inString             // in an OSC, DCS, SOS, PM or APC string
)

// A Scanner finds the escape sequences of ECMA-48 in a stream of bytes. Unlike a terminal, it ends
// every sequence at the end of the line, so that a stray ESC cannot hide the rest of a log. It does
// not recognize 8-bit controls, which are parts of characters in UTF-8. The zero value is ready to
// use.
type Scanner struct {
	state    state
	sequence []byte // the current or latest sequence
}

// Next returns the class of the next byte. Every class other than [Text] is invisible.
func (s *Scanner) Next(b byte) Class {
	if b == esc {
		s.state = inEscape
		s.sequence = append(s.sequence[:0], b)
		return Sequence
	}
	if s.state == inText || !s.accepts(b) {
		s.state = inText
		return Text
	}
	s.sequence = append(s.sequence, b)
	previous := s.state
	s.state = previous.after(b)
	if previous == inControl && s.state == inText {
		return controlEnd
	}
	if previous == inEscape && s.state == inText {
		return escapeEnd
	}
	return Sequence
}

// accepts reports whether b can continue the current sequence.
func (s *Scanner) accepts(b byte) bool {
	if len(s.sequence) >= maxSequence {
		return false
	}
	if s.state == inString {
		return b != '\n' && b != '\r'
	}
	return ' ' <= b && b <= '~'
}

// after returns the state that follows an accepted byte.
func (s state) after(b byte) state {
	switch {
	case s == inString && b != bel, s == inControl && b < '@':
		return s
	case s == inString, s == inControl:
		return inText
	case b < '0':
		return inIntermediate
	case s == inEscape && b == '[':
		return inControl
	case s == inEscape && strings.IndexByte("]PX^_", b) >= 0:
		return inString
	}
	return inText
}

// Strip removes the escape sequences from text. It keeps control characters.
func Strip(text string) string {
	if strings.IndexByte(text, esc) < 0 {
		return text
	}
	var s Scanner
	kept := make([]byte, 0, len(text))
	for i := range len(text) {
		if s.Next(text[i]) == Text {
			kept = append(kept, text[i])
		}
	}
	return string(kept)
}

// IsControl reports whether a terminal or a browser would interpret r instead of displaying it.
// Newlines and tabs do not count.
func IsControl(r rune) bool {
	return r != '\n' && r != '\t' && unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)
}
