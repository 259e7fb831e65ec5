package report

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	terminalWidth = 80
	columnGap     = 2

	// maxHeadWidth limits the lines of a column's heading, which may be a long URL.
	maxHeadWidth = 24
)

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
	const indent = "  "
	fmt.Fprintln(out, strings.Join(wrap(text, terminalWidth-len(indent)), "\n"+indent))
}

// headLines splits a heading such as "belfry, raft, 3 voters" into lines, to keep its column narrow.
func headLines(head string) []string {
	var lines []string
	for part := range strings.SplitSeq(head, ", ") {
		lines = append(lines, wrap(part, maxHeadWidth)...)
	}
	return lines
}

// grid returns the cells of each line of text, including the headings, and the columns' widths.
func (t *table) grid() (lines [][]string, widths []int) {
	for column, head := range t.Heads {
		for n, text := range headLines(head) {
			if n == len(lines) {
				lines = append(lines, make([]string, len(t.Heads)))
			}
			lines[n][column] = text
		}
	}
	lines = append(lines, t.Rows...)
	widths = make([]int, len(t.Heads))
	for _, line := range lines {
		for column, text := range line {
			widths[column] = max(widths[column], columnGap+width(text))
		}
	}
	return lines, widths
}

// blocks splits the table into tables that fit a terminal. Each repeats the titles of its rows.
func (t *table) blocks() []table {
	var blocks []table
	_, widths := t.grid()
	for from := 1; from < len(widths); {
		to, used := from+1, widths[0]+widths[from]
		for ; to < len(widths) && used+widths[to] <= terminalWidth; to++ {
			used += widths[to]
		}
		block := table{Heads: slices.Concat(t.Heads[:1], t.Heads[from:to])}
		for _, row := range t.Rows {
			block.add(slices.Concat(row[:1], row[from:to]))
		}
		if len(block.Rows) > 0 {
			blocks = append(blocks, block)
		}
		from = to
	}
	return blocks
}

// write writes the table below an optional title, or nothing if the table has no values.
func (t *table) write(out io.Writer, title string) {
	for n, block := range t.blocks() {
		fmt.Fprintln(out)
		if n == 0 && title != "" {
			writeWrapped(out, title)
		}
		lines, widths := block.grid()
		for _, line := range lines {
			text := fmt.Appendf(nil, "%*s%-*s", columnGap, "", widths[0]-columnGap, line[0])
			for column := 1; column < len(line); column++ {
				text = fmt.Appendf(text, "%*s", widths[column], line[column])
			}
			fmt.Fprintln(out, strings.TrimRight(string(text), " "))
		}
	}
}
