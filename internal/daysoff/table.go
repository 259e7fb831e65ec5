package daysoff

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

const delimiters = "\t;,|"

// Column titles, in lower case and without separators.
//
//nolint:gosmopolitan // Chinese holiday tables use these words
var (
	startTitle = regexp.MustCompile(`^((start|from|begin|first|holiday)?(date|datum)s?|date(from|start)|start|from|begin|first(day)?|von|beginn|fecha|(西元)?日期)$`)
	endTitle   = regexp.MustCompile(`^((end|to|last)(date|datum|day)?|date(to|end)|until|through|bis|ende)$`)
	nameTitle  = regexp.MustCompile(`^((holiday|event)?name|holiday|event|title|summary|subject|reason|feiertag|bezeichnung|備註)$`)
	timeTitle  = regexp.MustCompile(`^(endtime|alldayevent)$`)
)

// A header holds the column titles of a table, and the indexes of known columns or -1.
type header struct {
	titles           []string
	start, end, name int
	flags            []flagColumn
	delimiter        rune
}

// titleKey returns a column's title in lower case and without separators.
func titleKey(title string) string {
	words := strings.FieldsFunc(strings.ToLower(title), func(r rune) bool { return strings.ContainsRune(" _-?\uFFFD", r) })
	return strings.Join(words, "")
}

func findColumn(titles []string, pattern *regexp.Regexp) int {
	return slices.IndexFunc(titles, func(title string) bool { return pattern.MatchString(titleKey(title)) })
}

// nameColumn prefers a title such as "Name" to "Holiday", which may head a flag column.
func nameColumn(titles []string) int {
	other := slices.IndexFunc(titles, func(title string) bool {
		return nameTitle.MatchString(titleKey(title)) && !holidayTitle.MatchString(titleKey(title))
	})
	if other >= 0 {
		return other
	}
	return findColumn(titles, nameTitle)
}

// record reads the CSV record at the start of text and returns its length in bytes. If the table
// has no header, record picks the first delimiter that yields a date cell, or else the delimiter
// that yields the most cells.
func (l *listReader) record(text, line string) (cells []string, delimiter rune, length int) {
	if l.header != nil {
		cells, length = l.split(text, line, l.header.delimiter)
		return cells, l.header.delimiter, length
	}
	for _, d := range delimiters {
		c, n := l.split(text, line, d)
		if slices.ContainsFunc(c, isDates) {
			return c, d, n
		}
		if len(c) > len(cells) {
			cells, delimiter, length = c, d, n
		}
	}
	return cells, delimiter, length
}

func (l *listReader) split(text, line string, delimiter rune) (cells []string, length int) {
	l.buffer.Reset(strings.NewReader(text[:min(len(text), maxRow)]))
	r := csv.NewReader(l.buffer)
	r.Comma, r.TrimLeadingSpace = delimiter, delimiter != '\t'
	cells, err := r.Read()
	length = int(r.InputOffset())
	if err != nil { // a stray quote must not swallow the following rows
		cells, length = strings.Split(strings.ReplaceAll(line, `"`, ""), string(delimiter)), len(line)
	}
	for i := range cells {
		cells[i] = strings.TrimSpace(cells[i])
	}
	return cells, length
}

func (l *listReader) row(cells []string, delimiter rune, line string) {
	switch {
	case l.header != nil && slices.Equal(cells, l.header.titles): // concatenated files repeat the header
	case l.header != nil:
		l.titledRow(cells)
	case slices.ContainsFunc(cells, isDates):
		l.untitledRow(cells)
	case !l.started && findColumn(cells, startTitle) >= 0:
		l.setHeader(cells, delimiter)
	case !l.started && len(cells) > 1 && !strings.ContainsAny(line, "0123456789"):
		l.warn(skippedTitles, line)
	default:
		l.titles = append(l.titles, line)
		l.noDate(line)
	}
}

const skippedTitles = "these lines above the table are ignored"

func (l *listReader) setHeader(cells []string, delimiter rune) {
	l.header = &header{
		titles: cells, delimiter: delimiter, flags: flagColumns(cells),
		start: findColumn(cells, startTitle), end: findColumn(cells, endTitle), name: nameColumn(cells),
	}
	l.errs = nil // the earlier lines turn out to be titles
	for _, title := range l.titles {
		l.warn(skippedTitles, title)
	}
	if findColumn(cells, timeTitle) >= 0 {
		l.fail(l.line, "the table has times of day, so an end date may not be a whole excluded day", "export the calendar as .ics, or keep only the dates and names")
	}
}

func (l *listReader) titledRow(cells []string) {
	h := l.header
	details := strings.Join(cells, "\n")
	working, flagged := l.takeFlags(cells)
	if working {
		return
	}
	var start, end string
	var names []string
	for i, cell := range cells {
		switch {
		case cell == "":
		case i == h.start:
			start = cell
		case i == h.end:
			end = ".." + cell
		case i == h.name || i >= len(h.titles) || h.name < 0 && !isDates(cell):
			names = append(names, cell)
		default:
			l.warn("these columns are ignored, except by filters", cmp.Or(h.titles[i], fmt.Sprint("column ", i+1)))
		}
	}
	if !isDates(start + end) {
		l.noDate(cmp.Or(start+end, strings.Join(cells, string(h.delimiter))))
		return
	}
	name := strings.Join(names, ", ")
	named := h.name >= 0 && h.name < len(cells) && cells[h.name] != "" && !noWord.MatchString(cells[h.name])
	switch {
	case flagged:
		l.entry(start+end, name, details)
	case named || !l.rejectsUnknownFlag(cells):
		l.unflaggedEntry(start+end, name, cells)
	}
}

// unflaggedEntry adds the entry of a row that does not specify whether its date is a holiday.
func (l *listReader) unflaggedEntry(dates, name string, cells []string) {
	before := len(l.file.Days)
	l.entry(dates, name, strings.Join(cells, "\n"))
	if len(l.file.Days) > before {
		l.checkDailyRows(l.file.Days[before].Day, strings.Join(slices.DeleteFunc(slices.Clone(cells), isDates), "\n"))
	}
}

// untitledRow reads a row of a table without a header. All text cells form the name.
func (l *listReader) untitledRow(cells []string) {
	l.started = true
	var dates, names []string
	for i, cell := range cells {
		if strings.HasPrefix(cell, "#") && i > 0 && len(dates) > 0 {
			break
		}
		switch {
		case isDates(cell):
			dates = append(dates, cell)
		case !utf8.ValidString(cell) && hidesDates(cell):
			l.noDate(cell)
		case cell != "":
			names = append(names, cell)
		}
	}
	if len(dates) > 1 && isDates(strings.Join(dates, "..")) {
		l.ambiguousPair(dates[0], dates[1])
		return
	}
	if l.rejectsUnknownFlag(names) {
		return
	}
	for _, text := range dates {
		l.unflaggedEntry(text, strings.Join(names, ", "), names)
	}
}
