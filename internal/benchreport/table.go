package benchreport

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	terminalWidth = 80
	maxHeadWidth  = 24 // limits the lines of a column's heading, which may be a long URL
	indent        = "  "
)

// The cells that have no value.
const (
	notApplicable = "n/a" // the system has no such measure or cannot run the experiment
	skippedCell   = "skipped"
	failedCell    = "failed"
)

func hasValue(cell string) bool {
	return cell != notApplicable && cell != skippedCell && cell != failedCell
}

// A table has a row for each measure and a column for each subject.
type table struct {
	title string
	heads []string
	rows  []row
}

type row struct {
	topic, title string // consecutive rows are indented below their topic, if they have one
	cells        []string
}

// write writes the table in as many blocks of columns as a terminal needs.
func (t *table) write(out io.Writer) {
	tooWide := func(line string) bool { return width(line) > terminalWidth }
	title := t.title
	for from, to := 0, 1; from < len(t.heads); from, to = to, to+1 {
		for to < len(t.heads) && !slices.ContainsFunc(t.block(from, to+1), tooWide) {
			to++
		}
		lines := t.block(from, to)
		if len(lines) == 0 {
			continue
		}
		fmt.Fprintln(out)
		if title != "" {
			writeWrapped(out, title)
			title = ""
		}
		fmt.Fprintln(out, strings.Join(lines, "\n"))
	}
}

// block returns the lines of a range of columns. It omits the rows that have no value there, and
// returns nil if none remains.
func (t *table) block(from, to int) []string {
	var body [][]string
	topic := ""
	for _, r := range t.rows {
		if !slices.ContainsFunc(r.cells[from:to], hasValue) {
			continue
		}
		if r.topic != topic {
			topic = r.topic
			body = append(body, []string{topic})
		}
		if topic != "" {
			r.title = indent + r.title
		}
		body = append(body, slices.Concat([]string{r.title}, r.cells[from:to]))
	}
	if len(body) == 0 {
		return nil
	}
	return align(append(headLines(t.heads[from:to]), body...))
}

// headLines splits headings such as "belfry, raft, 3 voters" into lines, to keep the columns narrow.
// The first cell of each line is empty, because it belongs to the titles of the rows.
func headLines(heads []string) [][]string {
	var lines [][]string
	for column, head := range heads {
		var parts []string
		for part := range strings.SplitSeq(head, ", ") {
			parts = append(parts, wrap(part, maxHeadWidth)...)
		}
		for n, text := range parts {
			if n == len(lines) {
				lines = append(lines, make([]string, 1+len(heads)))
			}
			lines[n][1+column] = text
		}
	}
	return lines
}

// align aligns the first column to the left, and the others to the right.
func align(grid [][]string) []string {
	widths := map[int]int{}
	for _, cells := range grid {
		for column, text := range cells {
			widths[column] = max(widths[column], width(text))
		}
	}
	lines := make([]string, len(grid))
	for n, cells := range grid {
		line := fmt.Appendf(nil, "%s%-*s", indent, widths[0], cells[0])
		for column := 1; column < len(cells); column++ {
			line = fmt.Appendf(line, "%s%*s", indent, widths[column], cells[column])
		}
		lines[n] = strings.TrimRight(string(line), " ")
	}
	return lines
}

func width(text string) int { return utf8.RuneCountInString(text) }

// wrap splits text into lines of limited width, at spaces if possible.
func wrap(text string, limit int) []string {
	var lines []string
	for word := range strings.FieldsSeq(text) {
		if last := len(lines) - 1; last >= 0 && width(lines[last])+1+width(word) <= limit {
			lines[last] += " " + word
			continue
		}
		for part := range slices.Chunk([]rune(word), limit) {
			lines = append(lines, string(part))
		}
	}
	return lines
}

// writeWrapped writes a paragraph with a hanging indent.
func writeWrapped(out io.Writer, text string) {
	fmt.Fprintln(out, strings.Join(wrap(text, terminalWidth-len(indent)), "\n"+indent))
}
