package explain

import (
	"slices"
	"strings"

	"github.com/mattn/go-runewidth"

	"github.com/belfry-io/belfry/internal/termtext"
)

// Printable makes untrusted text, such as job output, safe to print on a terminal. It removes
// escape sequences and replaces control characters other than newlines and tabs with "?".
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if termtext.IsControl(r) {
			return '?'
		}
		return r
	}, termtext.Strip(text))
}

// OutputLines returns the last n lines of a program's output as plain text, as a terminal would show
// them. The result cut is the number of earlier lines that were dropped.
func OutputLines(text string, n int) (lines []string, cut int) {
	return FormatOutput(text, n, termtext.Line.Text)
}

// FormatOutput is like [OutputLines], but format decides whether the lines keep their colors.
func FormatOutput(text string, n int, format termtext.Format) (lines []string, cut int) {
	all := termtext.Lines(text)
	cut = max(len(all)-n, 0)
	for _, line := range all[cut:] {
		lines = append(lines, strings.ReplaceAll(format(line), "\t", "    "))
	}
	return lines, cut
}

// LastLine returns the last line of a program's output as [OutputLines] does, or "" if there is none.
func LastLine(text string) string {
	last, _ := OutputLines(text, 1)
	return strings.Join(last, "")
}

// JoinNonEmpty joins the parts that are not empty.
func JoinNonEmpty(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(parts), func(part string) bool { return part == "" }), separator)
}

// ListWords joins items as in "a, b and c".
func ListWords(items []string) string {
	last := len(items) - 1
	if last < 1 {
		return strings.Join(items, "")
	}
	return strings.Join(items[:last], ", ") + " and " + items[last]
}

// AllLines is a limit for [OutputLines] that is larger than any output.
const AllLines = 1 << 20

// maxBrief is the maximum width, in columns, of an error or output line in a table row. The command
// "belfry why" shows the full text.
const maxBrief = 200

// Brief shortens text to one printable line that fits in a table row. For a panic with a stack
// trace, only the first line remains.
func Brief(text string) string {
	first, rest, _ := strings.Cut(strings.TrimSpace(termtext.Plain(text)), "\n")
	first = strings.TrimSpace(first)
	if strings.TrimSpace(rest) != "" {
		first += " ..."
	}
	return runewidth.Truncate(first, maxBrief, "...")
}
