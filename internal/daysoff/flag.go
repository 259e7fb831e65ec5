package daysoff

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// A table can list working days too, with a flag column that tells them from holidays. This file
// reads the known flag columns, and rejects tables that seem to have an unknown one.

// The titles of flag columns, in lower case and without separators, and their values.
//
//nolint:gosmopolitan // Chinese holiday tables use these words
var (
	holidayTitle = regexp.MustCompile(`^((is)?a?((public|bank|national)?holiday|dayoff|off(day)?|closed|non(working|business)day|feiertag)(flag|ind)?|是否放假)$`)
	workingTitle = regexp.MustCompile(`^(is)?a?((work|working|business|trading)day|working|open|not?a?holiday|arbeitstag|werktag)(flag|ind)?$`)

	yesWord = regexp.MustCompile(`(?i)^(true|yes|y|t|x|1|2|wahr|ja|vrai|oui|是)$`) // Taiwan's official table has 2 for a holiday
	noWord  = regexp.MustCompile(`(?i)^(false|no|n|0|falsch|nein|faux|non|否)$`)
)

// flagOf parses the value of a flag column. An unmarked cell means no.
func flagOf(cell string) (value, ok bool) {
	if yesWord.MatchString(cell) {
		return true, true
	}
	return false, cell == "" || cell == "-" || strings.EqualFold(cell, "f") || noWord.MatchString(cell)
}

// A flagColumn is a column that specifies whether a row's date is excluded.
type flagColumn struct {
	index   int
	working bool // yes means a working day
	named   bool // a title such as "Holiday", which may also head a column of names
}

func flagColumns(titles []string) []flagColumn {
	var columns []flagColumn
	for i, title := range titles {
		key := titleKey(title)
		if working := workingTitle.MatchString(key); working || holidayTitle.MatchString(key) {
			columns = append(columns, flagColumn{index: i, working: working, named: namingTitle.MatchString(key)})
		}
	}
	return columns
}

var namingTitle = regexp.MustCompile(`^((public|bank|national)?holiday|feiertag)$`)

// takeFlags reads the flag columns of a row and empties their cells. flagged is false if the row has no
// flag. A row whose flags are invalid is reported and counts as a working day.
func (l *listReader) takeFlags(cells []string) (working, flagged bool) {
	for _, column := range l.header.flags {
		cell := ""
		if column.index < len(cells) {
			cell = cells[column.index]
		}
		value, ok := flagOf(cell)
		switch {
		case column.named && (!ok || cell == "" && column.index == l.header.name):
			continue
		case !ok || column.working && cell == "":
			title := l.header.titles[column.index]
			l.fail(l.line, fmt.Sprintf("the column %q has the value %q", timetext.Clip(title), timetext.Clip(cell)), "write yes or no")
			return true, true
		case flagged && working != (value == column.working):
			l.fail(l.line, "the columns disagree on whether the date is a holiday", "keep only the column that should decide")
			return true, true
		}
		working, flagged = value == column.working, true
		if cell != "" {
			cells[column.index] = ""
		}
	}
	return working, flagged
}

const nameTheFlag = `delete the rows of working days, or add a header row with the titles "Date", "Name" and "Is holiday"`

// rejectsUnknownFlag reports an error if one of the cells looks like the no of a flag.
func (l *listReader) rejectsUnknownFlag(cells []string) bool {
	i := slices.IndexFunc(cells, noWord.MatchString)
	if i >= 0 {
		l.fail(l.line, fmt.Sprintf("%q may mean that the date is not a holiday", cells[i]), nameTheFlag)
	}
	return i >= 0
}

// maxDailyRows is the number of consecutive dates from which a table seems to list every day.
const maxDailyRows = 28

// A dailyRun is the latest sequence of rows that have consecutive dates and no flag.
type dailyRun struct {
	last   core.Day
	rows   int
	text   string // the other cells of the first row
	varies bool   // another row has different cells
}

// checkDailyRows rejects a table that has a row for every day, because a cell that the reader does not
// understand must then mark the holidays. text is the rest of the row.
func (l *listReader) checkDailyRows(day core.Day, text string) {
	run := &l.run
	switch {
	case run.rows > 0 && day == run.last:
	case run.rows > 0 && (day == run.last+1 || day == run.last-1):
		run.rows++
	default:
		*run = dailyRun{rows: 1, text: text}
	}
	run.last = day
	run.varies = run.varies || text != run.text
	if run.rows >= maxDailyRows && run.varies {
		l.fail(l.line, "the table has a row for every day, but no known column marks the holidays", nameTheFlag+"; write a long closure as one range")
		*run = dailyRun{}
	}
}
