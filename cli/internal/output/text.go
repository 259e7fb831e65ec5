package output

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/explain"
)

// Plural formats a count with its noun, as in "1 member" or "2 members".
func Plural(n int, one string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %ss", n, one)
}

// ShellWord formats text as an argument of a suggested command, so that the user can paste it.
func ShellWord(text string) string { return explain.ShellQuote(Cell(text)) }

// Warnings writes each text as a warning on one line.
func Warnings(w io.Writer, texts ...string) {
	for _, text := range texts {
		fmt.Fprintln(w, "warning:", Cell(text))
	}
}

// MaxRows is the number of jobs above which an import prints only the notable changes and the
// totals.
const MaxRows = 1000

// MaxNamed is the maximum number of jobs that an abbreviated list shows by name.
const MaxNamed = 5

// FirstOf joins the first names of a list that has total entries, and appends the number of omitted
// entries.
func FirstOf(first []string, total int) string {
	text := strings.Join(first, ", ")
	if total > len(first) {
		text += fmt.Sprintf(" and %d more", total-len(first))
	}
	return text
}

// Abbreviate joins the first few IDs and appends the number of omitted IDs.
func Abbreviate(ids []string) string { return FirstOf(ids[:min(len(ids), MaxNamed)], len(ids)) }

// Milliseconds returns d as a fractional number of milliseconds.
func Milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// SkewMS adds the skew_ms field to JSON output, so that all commands report clock skew in the same
// format.
type SkewMS struct {
	Skew float64 `json:"skew_ms"`
}
