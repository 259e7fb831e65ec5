package textfile

import (
	"strings"
	"testing"
)

func TestCheckYAML(t *testing.T) {
	t.Parallel()
	many := func(s string) string { return strings.Repeat(s, maxTinyValues+1000) }
	for _, text := range []string{
		many("- a\n"), many("-\n"), many("- a: 1\n"), many("a: 1\n"), many("? a\n"), many("--- a\n"), many("["),
		"[" + many("1,"), `{"jobs":[` + many(`{"a":"\""},`), "jobs: &a !!seq [" + many("*a,"),
		"name: it's\n  \"folded\nx: |\n  '\n# \"\njobs:\n" + many("  - []\n"),
		strings.Repeat("- ["+strings.Repeat("1,", 1023)+"]\n", maxValues/1024+1),
	} {
		if CheckYAML([]byte(text)) == nil {
			t.Errorf("%.40q was accepted", text)
		}
	}
	for _, text := range []string{
		"", `"\`, many("- id: job-123456\n  handler: work\n"), many("# - a\n"), "- a: |\n" + many("    - a\n"),
		`a: "\"[` + many("1,") + `"`, "a: 'it''s [" + many("1,") + "'", "a: echo [" + many("1,"),
	} {
		if err := CheckYAML([]byte(text)); err != nil {
			t.Errorf("%.40q: %v", text, err)
		}
	}
}

func TestCheckYAMLRefusesNestedShortValues(t *testing.T) {
	list := "- [" + strings.Repeat("1,", 1000) + "]\n"
	if CheckYAML([]byte(strings.Repeat(list, maxDenseValues/1000))) == nil {
		t.Error("the file was accepted")
	}
}
