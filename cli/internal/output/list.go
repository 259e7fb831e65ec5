package output

import (
	"bytes"
	"fmt"
	"io"
	"strings"
)

// A List holds back at most this much output, so that a short list is written whole or not at all.
const (
	heldItems = 2000
	heldBytes = 1 << 20
)

// A List writes any number of items as a table, a JSON array or a YAML list in constant memory. The
// caller must finish with [List.End].
type List struct {
	BeforeWrite func() // optional; called before each write

	out     io.Writer
	format  string
	held    bytes.Buffer
	items   int
	written bool
	widths  []int // column widths of the table so far
}

// NewList returns a List that writes to out. header holds the column titles of the table format.
func NewList(out io.Writer, format string, header ...any) *List {
	l := &List{out: out, format: format}
	if format == FormatTable {
		Row(&l.held, header...)
	}
	return l
}

// Add appends v to the list. The table format calls row instead of encoding v.
func (l *List) Add(v any, row func(w io.Writer)) error {
	if l.held.Len() >= heldBytes || l.items > 0 && l.items%heldItems == 0 {
		if err := l.flush(); err != nil {
			return err
		}
	}
	if l.items++; l.format == FormatTable {
		row(&l.held)
		return nil
	}
	data, err := Encode([]any{v}, l.format)
	if err != nil {
		return err
	}
	if l.format == FormatJSON {
		if data = bytes.TrimSuffix(data, []byte("\n]\n")); l.items > 1 {
			data[0] = ','
		}
	}
	l.held.Write(data)
	return nil
}

// End completes the list if cause is nil. Otherwise it returns cause, and marks any output that has
// already been written as incomplete. Incomplete JSON and YAML do not parse.
func (l *List) End(cause error) error {
	switch {
	case cause != nil && !l.written:
		return cause
	case cause != nil:
		if l.format == FormatJSON {
			l.held.WriteByte('\n')
		}
		l.held.WriteString("@ incomplete: an error ended this list\n") // no YAML or JSON value starts with @
		_ = l.flush()                                                  // cause is the more useful error
		return fmt.Errorf("the output is incomplete: %w", cause)
	case l.format != FormatTable && l.items == 0:
		l.held.WriteString("[]\n")
	case l.format == FormatJSON:
		l.held.WriteString("\n]\n")
	}
	return l.flush()
}

func (l *List) flush() error {
	text := l.held.String()
	if l.held.Reset(); l.format == FormatTable {
		text = layout(l.widen(text), terminalWidth(l.out))
	}
	if l.written = true; l.BeforeWrite != nil {
		l.BeforeWrite()
	}
	_, err := io.WriteString(l.out, text)
	return WrapWriteError(err)
}

// widen pads the first row of text to the widest cells so far, so that columns never get narrower
// from one part of a table to the next.
func (l *List) widen(text string) string {
	for line := range strings.Lines(text) {
		for i, cell := range strings.Split(line, "\t") {
			if i == len(l.widths) {
				l.widths = append(l.widths, 0)
			}
			l.widths[i] = max(l.widths[i], TextWidth(cell))
		}
	}
	first, rest, _ := strings.Cut(text, "\n")
	cells := strings.Split(first, "\t")
	for i := range len(cells) - 1 {
		cells[i] += strings.Repeat(" ", l.widths[i]-TextWidth(cells[i]))
	}
	return strings.Join(cells, "\t") + "\n" + rest
}
