package output

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/mattn/go-runewidth"
	"golang.org/x/term"

	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/termtext"
)

const (
	columnGap = 2

	// minWrap is the minimum width for the last column. If less room is left, the column moves to
	// separate lines, indented by wrapIndent.
	minWrap, wrapIndent = 24, 4
)

// WriteTable aligns the tab-separated cells that table writes. A line without tabs starts a new
// block of columns. On a terminal, the last column wraps if it does not fit.
func WriteTable(out io.Writer, table func(w io.Writer)) error {
	var text strings.Builder
	table(&text)
	_, err := io.WriteString(out, layout(text.String(), terminalWidth(out)))
	return WrapWriteError(err)
}

// terminalWidth returns the width of out, or 0 if out is not a terminal or its width is unknown.
func terminalWidth(out io.Writer) int {
	if !IsTerminal(out) {
		return 0
	}
	width, _, err := term.GetSize(int(out.(*os.File).Fd())) //nolint:forcetypeassert // IsTerminal is true only for an *os.File
	if err != nil {
		return 0
	}
	return width
}

// layout aligns the columns of text for a terminal of the given width. A width of 0 means
// unlimited.
func layout(text string, width int) string {
	var rows [][]string
	most := 0
	for line := range strings.Lines(text) {
		cells := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		rows, most = append(rows, cells), max(most, len(cells))
	}
	for column := range most - 1 {
		for from := 0; from < len(rows); {
			to, widest := from, 0
			for ; to < len(rows) && len(rows[to]) > column+1; to++ {
				widest = max(widest, TextWidth(rows[to][column]))
			}
			for _, cells := range rows[from:to] {
				cells[column] += strings.Repeat(" ", widest+columnGap-TextWidth(cells[column]))
			}
			from = to + 1
		}
	}
	var out strings.Builder
	for _, cells := range rows {
		last := len(cells) - 1
		head := strings.Join(cells[:last], "")
		out.WriteString(wrapped(head, cells[last], width) + "\n")
	}
	return out.String()
}

// wrapped returns head followed by text, wrapped to width. Continuation lines are aligned with the
// start of text.
func wrapped(head, text string, width int) string {
	indent := TextWidth(head)
	if head == "" || width == 0 || indent+TextWidth(text) <= width {
		return head + text
	}
	if width-indent < minWrap {
		if width < minWrap+wrapIndent {
			return head + text
		}
		indent = wrapIndent
		head = strings.TrimRight(head, " ") + "\n" + strings.Repeat(" ", indent)
	}
	lines := []string{""}
	for i, word := range strings.Split(text, " ") {
		line := &lines[len(lines)-1]
		switch {
		case i == 0:
			*line = word
		case *line != "" && TextWidth(*line)+1+TextWidth(word) > width-indent:
			lines = append(lines, word)
		default:
			*line += " " + word
		}
	}
	return head + strings.Join(lines, "\n"+strings.Repeat(" ", indent))
}

// Row writes one table row.
func Row(w io.Writer, cells ...any) {
	for i, c := range cells {
		if i > 0 {
			fmt.Fprint(w, "\t")
		}
		fmt.Fprint(w, Cell(fmt.Sprint(c)))
	}
	fmt.Fprintln(w)
}

// TextRows writes multi-line text as table rows, with title in the first column of the first row.
func TextRows(w io.Writer, title, text string) {
	for line := range strings.Lines(text) {
		Row(w, title, strings.TrimRight(line, "\r\n"))
		title = " "
	}
}

var oneLine = strings.NewReplacer("\r\n", " ", "\r", " ", "\n", " ", "\t", " ") //nolint:gochecknoglobals // built once

// Cell makes untrusted text safe for a table cell. It replaces tabs and line breaks, neutralizes
// control characters, and returns "-" for empty text.
func Cell(text string) string {
	if text == "" {
		return "-"
	}
	return explain.Printable(oneLine.Replace(text))
}

// TextWidth returns the number of terminal columns that text occupies. A CJK character takes two
// columns, while a combining mark and an escape sequence take none.
func TextWidth(text string) int { return runewidth.StringWidth(termtext.Strip(text)) }
