package handlers

import (
	"bytes"
	"io"

	"github.com/belfry-io/belfry/internal/termtext"
)

// A rewriteMasker is a writer that masks a secret that appears only when a carriage return or a
// backspace rewrites a line. The pieces of such a secret may have been written long ago, so it adds
// output that erases the line and prints it again with the mask.
type rewriteMasker struct {
	to       io.Writer
	secrets  *secretIndex
	renderer *termtext.Renderer
}

func newRewriteMasker(to io.Writer, secrets *secretIndex) *rewriteMasker {
	return &rewriteMasker{to: to, secrets: secrets, renderer: termtext.NewRenderer(func(termtext.Line, bool) {})}
}

func (m *rewriteMasker) Write(p []byte) (int, error) {
	out := make([]byte, 0, len(p))
	for line := range bytes.Lines(p) {
		text := bytes.TrimSuffix(line, []byte("\n"))
		m.renderer.Feed(text)
		end := append(m.correction(), line[len(text):]...)
		m.renderer.Feed(end)
		out = append(out, text...)
		out = append(out, end...)
	}
	_, err := m.to.Write(out)
	return len(p), err
}

// correction returns the output that replaces the current line, or nil if the line shows no secret.
func (m *rewriteMasker) correction() []byte {
	text := m.renderer.Rewritten().AppendText(nil)
	var masked []byte
	covered := 0 // end of the latest secret
	for i := range text {
		n, _ := m.secrets.matchPrefix(text[i:])
		switch {
		case i < covered:
		case n > 0:
			masked = append(masked, redacted...)
		default:
			masked = append(masked, text[i])
		}
		covered = max(covered, i+n)
	}
	if bytes.Equal(masked, text) {
		return nil
	}
	return append([]byte("\r\x1b[2K"), masked...)
}
