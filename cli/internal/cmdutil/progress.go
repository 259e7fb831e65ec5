package cmdutil

import (
	"fmt"
	"io"

	"github.com/belfry-io/belfry/cli/internal/output"
)

// A Progress shows a count of jobs or tasks on one line of standard error. It shows nothing for small counts,
// or if standard error is not a terminal.
type Progress struct {
	w           io.Writer // nil if progress is not shown
	verb, noun  string
	done, total int
	shown       bool
}

// NewProgress returns a progress line such as "listed 3000 jobs". total is 0 if it is unknown.
func (env *Env) NewProgress(verb string, total int) *Progress {
	p := &Progress{verb: verb, noun: "jobs", total: total}
	if output.IsTerminal(env.Stderr) {
		p.w = env.Stderr
	}
	return p
}

// NewTaskProgress is like NewProgress, but it counts tasks.
func (env *Env) NewTaskProgress(verb string, total int) *Progress {
	p := env.NewProgress(verb, total)
	p.noun = "tasks"
	return p
}

// Add counts n more jobs or tasks.
func (p *Progress) Add(n int) {
	before := p.done
	if p.done += n; p.w == nil || p.done/output.MaxRows == before/output.MaxRows {
		return
	}
	if p.shown = true; p.total > 0 {
		fmt.Fprintf(p.w, "\r%s %d of %d %s", p.verb, p.done, p.total, p.noun)
	} else {
		fmt.Fprintf(p.w, "\r%s %d %s", p.verb, p.done, p.noun)
	}
}

// Clear erases the line. A later call of Add may show it again.
func (p *Progress) Clear() {
	if p.shown {
		p.shown = false
		fmt.Fprint(p.w, "\r\x1b[K")
	}
}

// Clearing returns w, wrapped so that each write erases the line first if w is a terminal.
func (p *Progress) Clearing(w io.Writer) io.Writer {
	if !output.IsTerminal(w) {
		return w
	}
	return clearingWriter{w, p}
}

type clearingWriter struct {
	w        io.Writer
	progress *Progress
}

func (c clearingWriter) Write(b []byte) (int, error) {
	c.progress.Clear()
	return c.w.Write(b)
}
