package handlers

import (
	"bytes"
	"io"

	"github.com/belfry-io/belfry/internal/termtext"
)

// A rewriteMasker is a writer that masks a secret that appears only when cursor movement rewrites a
// line. The pieces of such a secret may have been written long ago, so it adds output that erases the
// line and prints it again with the mask.
type rewriteMasker struct {
	to       io.Writer
	secrets  *secretIndex
	renderer *termtext.Renderer
	checkAll bool // a row can show a secret even if it has not been rewritten

	// If the window's first row continues a wrapped row, a secret can start in that row.
	wrapped          []byte // the end of the wrapped row
	wrappedRewritten bool
	longest          int // length of the longest secret
}

func newRewriteMasker(to io.Writer, secrets *secretIndex) *rewriteMasker {
	m := &rewriteMasker{to: to, secrets: secrets}
	m.renderer = termtext.NewRenderer(m.endRow)
	for _, list := range secrets {
		for _, secret := range list {
			m.longest = max(m.longest, len(secret))
		}
	}
	return m
}

func (m *rewriteMasker) endRow(row termtext.Line, wrapped bool) { //nolint:revive // the renderer defines the signature
	m.wrapped = m.wrapped[:0]
	m.wrappedRewritten = wrapped && m.renderer.Rewritten()
	if wrapped {
		m.wrapped = row[max(0, len(row)-m.longest):].AppendText(m.wrapped)
	}
}

// Write corrects a row at the end of p, and before the cursor leaves the row.
func (m *rewriteMasker) Write(p []byte) (int, error) {
	out := make([]byte, 0, len(p))
	send := func(output []byte) {
		m.renderer.Feed(output)
		out = append(out, output...)
	}
	for line := range bytes.Lines(p) {
		text := bytes.TrimSuffix(line, []byte("\n"))
		newline := line[len(text):]
		for len(text) > 0 {
			if m.renderer.Room() == 0 || leavesLine(text) {
				send(m.correction())
			}
			n := 1
			for end := min(len(text), m.renderer.Room()); n < end && !leavesLine(text[n:]); {
				n++
			}
			send(text[:n])
			text = text[n:]
		}
		send(m.correction())
		send(newline)
	}
	_, err := m.to.Write(out)
	return len(p), err
}

func leavesLine(text []byte) bool { return text[0] == '\x1b' && termtext.MayLeaveLine(text) }

// correction returns the output that replaces the current row, or nil if the row shows no secret.
func (m *rewriteMasker) correction() []byte {
	if !m.checkAll && !m.wrappedRewritten && !m.renderer.Rewritten() {
		return nil
	}
	var text []byte
	if at := m.renderer.Position(); at.Up == at.Top {
		text = bytes.Clone(m.wrapped)
	}
	start := len(text)
	text = m.renderer.Row().AppendText(text)
	var masked []byte
	covered := 0 // end of the latest secret
	for i := range text {
		n, _ := m.secrets.matchPrefix(text[i:])
		switch {
		case i < start, i > start && i < covered:
		case n > 0, i < covered:
			masked = append(masked, redacted...)
		default:
			masked = append(masked, text[i])
		}
		covered = max(covered, i+n)
	}
	if bytes.Equal(masked, text[start:]) {
		return nil
	}
	return append([]byte("\r\x1b[2K"), masked...)
}
