package jobfield

import (
	"strings"
	"unicode"
)

// RestrictedText describes the text that [IsRestricted] accepts, as a noun phrase.
const RestrictedText = "text with only letters, digits and _ - . , : / @ +"

// IsRestricted reports whether a parameter's value has neither white space nor shell syntax.
func IsRestricted(value string) bool {
	return !strings.ContainsFunc(value, func(r rune) bool { return !IsRestrictedRune(r) })
}

// IsRestrictedRune reports whether a restricted value may contain r.
func IsRestrictedRune(r rune) bool {
	return unicode.In(r, unicode.Letter, unicode.Mark, unicode.Digit) || strings.ContainsRune("_-.,:/@+", r)
}

// RestrictsParam reports whether a parameter accepts only restricted values although it has no
// pattern. That holds for the text parameters of exec jobs, because a program may pass a value to a shell.
func RestrictsParam(handler, paramType, pattern string) bool {
	return handler == "exec" && (paramType == "" || paramType == "text") && pattern == ""
}
