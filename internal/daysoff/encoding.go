package daysoff

import (
	"slices"
	"strings"
	"unicode"

	"github.com/belfry-io/belfry/internal/base/textfile"
)

func (b *builder) encodingError(e *textfile.NoTextError) error {
	return &Error{File: b.name, Line: e.Line, Problem: "the line " + e.Problem, Remedy: e.Remedy}
}

// checkListEncoding judges a list or table that has been read and may not be UTF-8. Excel saves CSV
// in the system's code page, in which the dates are still ASCII, so invalid bytes alone cause only a
// warning. They are an error if they may explain another error, or keep a filter from matching.
func (b *builder) checkListEncoding(text []byte) {
	noText := textfile.Check(text)
	switch {
	case noText == nil:
	case len(b.errs) > 0:
		b.errs = slices.Insert(b.errs, 0, b.encodingError(noText))
	case strings.ContainsFunc(strings.Join(slices.Concat(b.include, b.exclude), ""), isNotASCII):
		noText.Remedy += ", so that a filter with letters outside ASCII can match"
		b.errs = append(b.errs, b.encodingError(noText))
	default:
		b.warn("the file is not UTF-8, so some letters of the names are lost (to keep them, save it as UTF-8)", strings.TrimSpace(noText.Text))
	}
}

func isNotASCII(r rune) bool { return r > unicode.MaxASCII }

// withoutInvalid removes the bytes that are not UTF-8, to find a date that they hide. In a code
// page, they may be a non-breaking space or the dash of a range.
func withoutInvalid(text string) string { return strings.TrimSpace(strings.ToValidUTF8(text, "")) }

// hidesRangeEnd reports whether the text after a date would end a range if its invalid bytes were a
// space or a dash.
func hidesRangeEnd(name string) bool {
	rest := withoutInvalid(name)
	return leadingDates.MatchString(rest) || brokenRange.MatchString(rest) || brokenRange.MatchString("-"+rest)
}

// hidesDates reports whether a cell would be a date or a range if its invalid bytes were a space or
// a dash.
func hidesDates(cell string) bool {
	return isDates(withoutInvalid(cell)) || isDates(strings.ToValidUTF8(cell, "-"))
}
