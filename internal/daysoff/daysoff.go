// Package daysoff reads excluded dates, which are days on which a job does not fire. It accepts
// iCalendar (.ics) files as exported by calendar programs and holiday sites, CSV tables and plain
// lists of dates.
//
// In a table without a header, a row with two dates is rejected as ambiguous, whereas three or more dates
// are separate days. A row has at most 64 KiB.
//
// In an iCalendar file, UTC times are converted to the zone in the options, or else to X-WR-TIMEZONE. Dates
// before last year are ignored. Among events with one UID, the highest SEQUENCE wins. A file has at most
// 1,000 recurring events, with up to 2,000 bytes for each rule.
//
// Up to 100 filters search all cells of a row, or an event's name, description, categories, location and
// comment. They ignore case.
package daysoff

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/textfile"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

const (
	// MaxLength is the maximum size of a file in bytes. A personal calendar that covers ten years
	// takes a few megabytes.
	MaxLength = 16 << 20

	// maxEntries limits the number of entries read from a file, which stops runaway recurrence
	// rules. It is higher than the limit of any store.
	maxEntries = 10_000

	maxErrors = 20 // errors reported per file
	maxNames  = 5  // names kept in File.Names
	maxName   = 100
)

// A File holds the result of reading a calendar file.
type File struct {
	Days []core.DayOff // sorted by date

	// Hours is the number of events that were skipped because they do not cover a whole day. Names
	// lists the first few distinct names of those events.
	Hours int
	Names []string

	Filtered int      // number of events or rows that the filter excluded
	Warnings []string // warnings about input that was skipped or had to be interpreted
}

// WhyEmpty explains why the file yielded no dates. The result follows the file name in a
// message.
func (f *File) WhyEmpty() string {
	text := "contains no dates from last year or later"
	if f.Hours > 0 {
		text += fmt.Sprintf("; %d event(s) do not cover a whole day", f.Hours)
	}
	if f.Filtered > 0 {
		text += fmt.Sprintf("; the filter excluded %d", f.Filtered)
	}
	return strings.Join(append([]string{text}, f.Warnings...), "; ")
}

// Options control how a file is read.
type Options struct {
	Now time.Time

	// Include and Exclude filter the entries. An entry is kept if it contains no Exclude term and,
	// unless Include is empty, at least one Include term. Matching ignores case. A term with the
	// prefix "name:" matches only the entry's name.
	Include, Exclude []string

	// Zone is the IANA time zone for events that are written in UTC. It overrides X-WR-TIMEZONE.
	Zone string
}

// An Error describes one problem in a file. It matches [core.ErrInvalid] in errors.Is.
type Error struct {
	File    string // file name as passed to Read
	Line    int    // 1-based line number; 0 if the problem concerns the whole file
	Problem string
	Remedy  string
}

// Error returns "file:line: problem; remedy", which editors and terminals turn into a link.
func (e *Error) Error() string {
	where := e.File
	if e.Line > 0 {
		where = fmt.Sprintf("%s:%d", e.File, e.Line)
	}
	return where + ": " + e.Problem + "; " + e.Remedy
}

// Is reports whether target is [core.ErrInvalid].
func (*Error) Is(target error) bool { return target == core.ErrInvalid }

// Read reads excluded dates from r. The name argument is used in error messages. Read reports the
// problems in the file together, and stops early if ctx is done.
//
// For an iCalendar file, Read ignores events that ended before last year. It expands recurring
// events to the end of the tenth year after o.Now. For a list or a table, it omits the dates before
// 1970 and adds a warning, but rejects a range of more than a year that crosses into 1970.
func Read(ctx context.Context, name string, r io.Reader, o Options) (*File, error) {
	b, err := newBuilder(ctx, name, o)
	if err != nil {
		return nil, err
	}
	text, err := textfile.ReadUnchecked(r, MaxLength)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	// Invalid bytes are judged later, because they may be in a name or in a folded iCalendar line.
	if noText := textfile.Check(bytes.ToValidUTF8(text, []byte("?"))); noText != nil {
		return nil, b.encodingError(noText)
	}
	if isICal(text) {
		b.readEvents(text, o.Now)
	} else {
		b.readList(string(text))
		b.checkListEncoding(text)
	}
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return b.done()
}

func newBuilder(ctx context.Context, name string, o Options) (*builder, error) {
	b := &builder{name: name, stopped: ctx.Err, include: filterTerms(o.Include), exclude: filterTerms(o.Exclude), matched: map[string]bool{}}
	if len(b.include)+len(b.exclude) > maxFilters {
		return nil, &core.FieldError{Field: "include", Problem: fmt.Sprintf("there are more than %d filters", maxFilters), Remedy: "use fewer filters"}
	}
	if o.Zone != "" {
		var err error
		if b.zone, err = time.LoadLocation(o.Zone); err != nil {
			return nil, &core.FieldError{Field: "zone", Problem: fmt.Sprintf("%q is not a time zone", timetext.Clip(o.Zone)), Remedy: "use a name such as Europe/Paris"}
		}
	}
	return b, nil
}

// A builder accumulates the dates, warnings and errors of one file.
type builder struct {
	name           string
	file           File
	errs           []error
	since, horizon core.Day // earliest date to keep (1970-01-01 in a list), and last date to expand rules to
	work           int      // work spent so far; see maxWork
	series         int      // number of recurring events
	stopped        func() error
	warnings       []warning

	include, exclude []string
	matched          map[string]bool // filter terms that matched at least one entry
	zone, fileZone   *time.Location
}

func (b *builder) fail(line int, problem, remedy string) {
	b.errs = append(b.errs, &Error{File: b.name, Line: line, Problem: problem, Remedy: remedy})
}

// full reports whether reading must stop because a limit was reached or the context is done.
func (b *builder) full() bool {
	return len(b.errs) >= maxErrors || len(b.file.Days) > maxEntries || b.series > maxSeries || b.work > maxWork || b.stopped() != nil
}

func (b *builder) done() (*File, error) {
	f := &b.file
	if len(f.Days) > maxEntries {
		b.fail(0, fmt.Sprintf("the file contains more than %d days", maxEntries), "remove dates that are far in the past or future")
	}
	if err := errors.Join(b.errs[:min(len(b.errs), maxErrors)]...); err != nil {
		return nil, err
	}
	b.warnOfUnusedTerms()
	for _, w := range b.warnings {
		f.Warnings = append(f.Warnings, w.String())
	}
	slices.SortStableFunc(f.Days, core.DayOff.Compare)
	f.Days = slices.CompactFunc(f.Days, func(a, b core.DayOff) bool { return a.Day == b.Day && a.Last == b.Last }) // holiday feeds repeat a date for each region
	return f, nil
}

// isICal reports whether text is an iCalendar file rather than a list or a table.
func isICal(text []byte) bool {
	const first = "BEGIN:"
	text = bytes.TrimLeft(text, " \t\n")
	return len(text) >= len(first) && bytes.EqualFold(text[:len(first)], []byte(first))
}
