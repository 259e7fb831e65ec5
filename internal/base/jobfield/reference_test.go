package jobfield

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the tables in docs/reference/job-fields.md")

// TestFieldsReference checks the generated part of the reference page. With -update it rewrites that part.
func TestFieldsReference(t *testing.T) {
	const (
		path  = "../../../docs/reference/job-fields.md"
		begin = "<!-- Generated from internal/base/jobfield. Do not edit. To regenerate: make generate -->\n"
		end   = "<!-- End of the generated part. -->\n"
	)
	page, err := os.ReadFile(path)
	before, rest, _ := strings.Cut(string(page), begin)
	got, after, found := strings.Cut(rest, end)
	if err != nil || !found {
		t.Fatal("cannot find the generated part:", err)
	}
	switch want := renderReference(); {
	case *update:
		if err := os.WriteFile(path, []byte(before+begin+want+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	case got != want:
		t.Error("docs/reference/job-fields.md differs from the table; run make generate")
	}
}

func renderReference() string {
	var out strings.Builder
	for _, s := range Sections(Jobs) {
		fmt.Fprintf(&out, "\n## %s\n\n", s.Title)
		writeTable(&out, s.Fields)
	}
	var shared []string
	var own []Field
	for _, f := range All(Tasks) {
		if f.Of&Jobs != 0 && f.TaskHelp == "" && f.TaskDefault == "" {
			shared = append(shared, "`"+f.Name+"`")
		} else {
			own = append(own, f)
		}
	}
	fmt.Fprintf(&out, "\n## Task fields\n\nA [task](../guides/tasks.md) (`core.Task`) shares these fields with a job: %s. Its other fields are:\n\n", strings.Join(shared, ", "))
	writeTable(&out, own)
	return out.String() + "\n"
}

func writeTable(out *strings.Builder, fields []Field) {
	out.WriteString("| Field | Default | Description |\n|---|---|---|\n")
	for _, f := range fields {
		fmt.Fprintf(out, "| `%s` | %s | %s |\n", f.Name, strings.ToUpper(f.Default[:1])+f.Default[1:], strings.ReplaceAll(f.Reference(), "|", `\|`))
	}
}
