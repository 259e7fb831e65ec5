package importer

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/jobfile"
)

// Write writes the result as a YAML job file. Remarks appear as comments at the top of the file and
// above each job.
func (r *Result) Write(w io.Writer) error {
	var out bytes.Buffer
	for _, d := range r.Differs {
		comment(&out, "", d)
	}
	jobs, _ := r.Count()
	if jobs == 0 {
		out.WriteString("jobs: []\n")
	} else {
		out.WriteString("jobs:\n")
	}
	for i := range r.Entries {
		if err := r.Entries[i].write(&out); err != nil {
			return err
		}
	}
	if _, err := w.Write(out.Bytes()); err != nil {
		return fmt.Errorf("write the jobs: %w", err)
	}
	return nil
}

func (e *Entry) write(out *bytes.Buffer) error {
	const indent = "  "
	out.WriteByte('\n')
	comment(out, indent, e.From+": "+e.Text)
	if e.Lost != "" {
		comment(out, indent, "- left out: "+e.Lost)
		return nil
	}
	for _, d := range e.Differs {
		comment(out, indent, "- "+d)
	}
	file := jobfile.File{Jobs: []core.Job{e.Job}}
	if e.Paused != "" {
		file.Paused = map[string]core.Paused{e.Job.ID: {Reason: e.Paused}}
	}
	var text bytes.Buffer
	if err := file.Write(&text, jobfile.YAML); err != nil {
		return fmt.Errorf("%s: %w", e.From, err)
	}
	out.Write(bytes.TrimPrefix(text.Bytes(), []byte("jobs:\n")))
	return nil
}

// comment writes text as a single-line YAML comment.
func comment(out *bytes.Buffer, indent, text string) {
	fmt.Fprintf(out, "%s# %s\n", indent, oneLine(text))
}

// notInYAML replaces the characters that YAML treats as line breaks or does not allow.
var notInYAML = strings.NewReplacer("\u0085", " ", "\u2028", " ", "\u2029", " ", "\ufeff", " ", "\ufffe", "?", "\uffff", "?") //nolint:gochecknoglobals // compiled once, like a regexp

// oneLine returns text without line breaks and terminal control characters.
func oneLine(text string) string {
	return strings.Join(strings.Fields(explain.Printable(notInYAML.Replace(text))), " ")
}

// Summary returns a human-readable summary of the conversion. It starts with the job counts,
// followed by one line for each entry that was left out and each difference in behavior.
func (r *Result) Summary() []string {
	jobs, lost := r.Count()
	lines := []string{fmt.Sprintf("jobs: %d; left out: %d", jobs, lost)}
	for i := range r.Entries {
		e := &r.Entries[i]
		if e.Lost != "" {
			lines = append(lines, oneLine(e.From+": left out: "+e.Lost))
			continue // other remarks are irrelevant for an entry that was left out
		}
		for _, d := range e.Differs {
			lines = append(lines, oneLine(fmt.Sprintf("%s: %s: %s", e.From, e.Job.ID, d)))
		}
	}
	for _, d := range r.Differs {
		lines = append(lines, oneLine(d))
	}
	return lines
}
