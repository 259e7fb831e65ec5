package daysoff

import (
	"bufio"
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/textutil"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// maxRow limits a line or a CSV record, in bytes.
const maxRow = 64 << 10

// maxDaysAcross1970 limits a range that begins before 1970 and ends later. A longer range is probably
// a mistyped year, which would exclude every day up to its end.
const maxDaysAcross1970 = 366

// A listReader reads a plain list or a CSV table.
type listReader struct {
	*builder

	line        int
	started     bool     // a row with a date was read
	titles      []string // lines without a date, which may be titles above a table
	header      *header
	run         dailyRun
	buffer      *bufio.Reader
	slashLayout func() string
}

func (b *builder) readList(text string) {
	text = strings.ReplaceAll(text, "\u00a0", " ")
	l := &listReader{builder: b, line: 1, buffer: bufio.NewReader(nil)}
	l.slashLayout = sync.OnceValue(func() string { return slashLayout(text) })
	for rest := text; rest != "" && !b.full(); {
		n := l.next(rest)
		l.line += strings.Count(rest[:n], "\n")
		rest = rest[n:]
	}
}

// spreadsheetError matches a row whose first cell is a failed formula, which is not a comment.
var spreadsheetError = regexp.MustCompile(`^#(?:N/A|[A-Z][A-Z/0]+[!?])(?:[\t;,|]|$)`)

// next reads the first line or CSV record of text and returns its length in bytes.
func (l *listReader) next(text string) int {
	raw := text[:cmp.Or(strings.IndexByte(text, '\n')+1, len(text))]
	line := strings.TrimSpace(raw)
	switch {
	case spreadsheetError.MatchString(line):
		l.started = true
		l.noDate(line)
	case l.header != nil && strings.HasPrefix(line, "#") && strings.ContainsAny(line, delimiters):
		l.warn("rows that start with # are ignored (quote the first cell to use them)", "line "+strconv.Itoa(l.line))
	case strings.Trim(line, delimiters+`" `) == "", line[0] == '#', strings.TrimRight(line, delimiters) == "sep=":
	case len(raw) > maxRow:
		l.started = true
		l.fail(l.line, "the line is longer than 64 KiB", "write one date or range per line")
	case !l.spend(l.line, rowCost+len(raw)*rowByteCost):
	case l.header == nil && l.plainLine(line):
		l.started = true
	default:
		cells, delimiter, n := l.record(text, raw)
		l.row(cells, delimiter, line)
		return n
	}
	return len(raw)
}

// plainLine parses a date or range that is optionally followed by spaces and a name. It returns
// false if the line has another format.
func (l *listReader) plainLine(line string) bool {
	dates := leadingDates.FindString(line)
	rest := line[len(dates):]
	name := strings.TrimLeft(rest, " ")
	switch {
	case dates == "", name != "" && (name == rest || strings.ContainsAny(name[:1], delimiters)):
		return false
	case strings.HasPrefix(name, "#"):
		l.entry(dates, "", "")
	case leadingDates.MatchString(name):
		l.ambiguousPair(dates, leadingDates.FindString(name))
	case len(name) > 1 && name[0] == '"' && name[len(name)-1] == '"':
		l.entry(dates, name[1:len(name)-1], "")
	case brokenRange.MatchString(name), !utf8.ValidString(name) && hidesRangeEnd(name):
		l.fail(l.line, fmt.Sprintf("%q is not the end of a range", timetext.Clip(name)), "write FIRST..LAST with two whole dates, or quote the name")
	case !l.rejectsUnknownFlag([]string{name}):
		l.entry(dates, name, "")
	}
	return true
}

func (l *listReader) ambiguousPair(first, second string) {
	l.fail(l.line, "two dates may be a range or separate days", fmt.Sprintf("write %s..%s, or one date per line, or add a header row with the titles From and To", first, second))
}

func (l *listReader) noDate(text string) {
	l.fail(l.line, fmt.Sprintf("%q has no date in a known format", timetext.Clip(text)), "write 2026-12-25 or 2026-12-24..2026-12-26, then an optional name")
}

// entry adds a date or a range, which must match leadingDates.
func (l *listReader) entry(dates, name, details string) {
	if !l.spend(l.line, len(name)*rowByteCost) || !l.selected(name, details) {
		return
	}
	parts := leadingDates.FindStringSubmatch(dates)
	first, ok := l.day(parts[1])
	last := first
	if ok && parts[2] != "" {
		last, ok = l.day(parts[2])
	}
	if !ok {
		return
	}
	if last < first {
		l.fail(l.line, fmt.Sprintf("%s..%s ends before it begins", parts[1], parts[2]), "swap the two dates")
		return
	}
	if first < 0 && last >= 0 && last-first >= maxDaysAcross1970 {
		l.fail(l.line, fmt.Sprintf("%s..%s begins before 1970 and is longer than a year", parts[1], parts[2]),
			"correct the year of the first date, or begin the range on 1970-01-01 or later")
		return
	}
	if first < 0 {
		l.warn("dates before 1970 are left out, because no job fires that early", dates)
	}
	if strayDate.MatchString(name) {
		l.warn("dates and numbers in these names are not read as days (write a range as FIRST..LAST)", name)
	}
	l.warnOfWorkingDay(name, details)
	l.add(first, int(last-first)+1, nameOf(name))
}

var needsQuotes = regexp.MustCompile(`^[#",;|]|\d[-/.]\d|\d.*\d{4}`)

// QuoteName quotes a name if a list would otherwise read it as a date, a flag, a column or a comment.
func QuoteName(name string) string {
	if needsQuotes.MatchString(name) || brokenRange.MatchString(name) || noWord.MatchString(name) {
		return `"` + name + `"`
	}
	return name
}

// Span formats a date or a date range in the list format, for example "2026-12-24..2026-12-26".
func Span(d core.DayOff) string {
	if last := d.Through(); last > d.Day {
		return d.Day.String() + ".." + last.String()
	}
	return d.Day.String()
}

// nameOf collapses the white space in an entry's name and truncates the name to maxName bytes.
func nameOf(text string) string {
	return textutil.Head(strings.Join(strings.Fields(text), " "), maxName)
}
