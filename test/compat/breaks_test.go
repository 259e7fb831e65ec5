package compat_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// breaks lists the documented names of the baseline that were removed or changed on purpose. The
// section "Unreleased" of the changelog must have each entry in a code span. Empty the list after a
// release.
//
// An entry is a Go name ("core.Options.Drain"), a command ("job skip"), a flag ("--drain"), a JSON
// field ("max_runs"), a path of the OpenAPI document ("/tokens/{name}") or a metric. It also covers
// all that belongs to it, such as a command's flags. No entry excuses a changed value in stored data.
var breaks = []string{
	"literal_body", "literal_stdin", "unrestricted_params", "warning", "pod --strict", "job import --strict", "import timer --union",
	"upgrade undo", "core.Upgrader", "ignored_by", "outdated", "pod-outdated",
	"pod --leader", "web.Metrics", "web.NewMetrics",
}

// isDeliberate reports whether an entry of [breaks] covers a name or a command line.
func isDeliberate(name string) bool {
	return slices.ContainsFunc(breaks, func(entry string) bool { return mentions(name, entry) })
}

// mentions reports whether text contains name other than as a part of a longer word.
func mentions(text, name string) bool {
	return regexp.MustCompile(`(^|[^\w-])` + regexp.QuoteMeta(name) + `($|[^\w-])`).MatchString(text)
}

// unannounced returns the entries that no code span in the changelog's section "Unreleased" mentions.
func unannounced(changelog string, entries []string) []string {
	_, section, _ := strings.Cut(changelog, "\n## Unreleased\n")
	section, _, _ = strings.Cut(section, "\n## ")
	spans := codeSpans(section)
	return slices.DeleteFunc(slices.Clone(entries), func(entry string) bool {
		return slices.ContainsFunc(spans, func(span string) bool { return mentions(span, entry) })
	})
}

func TestBreaksAreInTheChangelog(t *testing.T) {
	t.Parallel()
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range unannounced(string(changelog), breaks) {
		t.Errorf("the section Unreleased of CHANGELOG.md does not name `%s`; add its upgrade step", entry)
	}
}

func TestUnannounced(t *testing.T) {
	t.Parallel()
	const changelog = "# Changelog\n\n## Unreleased\n\n### Upgrade notes\n\n" +
		"- Replace `pod --old` and `--http-hosts`, and check the body.\n\n## 0.6.0\n\n- Remove `--released`.\n"
	got := unannounced(changelog, []string{"--old", "pod --old", "--http", "hosts", "body", "--released"})
	if want := []string{"--http", "hosts", "body", "--released"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
