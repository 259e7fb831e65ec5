package repocheck

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestDocsQuoteExamples checks that each Go code block in the manual appears word for word, apart
// from its indentation, in an example that CI compiles.
func TestDocsQuoteExamples(t *testing.T) {
	t.Parallel()
	var examples []string
	for _, name := range glob(t, "examples/*/*.go", "*/example*_test.go", "backend/*/example*_test.go") {
		examples = append(examples, unindent(read(t, name)))
	}
	blocks := 0
	for _, page := range glob(t, "README.md", "docs/start/*.md", "docs/guides/*.md", "docs/operations/*.md") {
		for _, block := range regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(read(t, page), -1) {
			blocks++
			if !slices.ContainsFunc(examples, func(code string) bool { return strings.Contains(code, unindent(block[1])) }) {
				t.Errorf("no example contains this code from %s:\n%s", page, block[1])
			}
		}
	}
	if blocks < 2 {
		t.Errorf("found only %d Go code blocks", blocks)
	}
}

func unindent(code string) string { return regexp.MustCompile(`(?m)^\t+`).ReplaceAllString(code, "") }

// TestLinksResolve checks that every relative link points to an existing file and heading.
func TestLinksResolve(t *testing.T) {
	t.Parallel()
	link := regexp.MustCompile(`\]\(([^)#: ]*)(?:#([^)]*))?\)`)
	for _, page := range markdownFiles(t) {
		for _, m := range link.FindAllStringSubmatch(read(t, page), -1) {
			target, anchor := page, m[2]
			if m[1] != "" {
				target = filepath.Join(filepath.Dir(page), m[1])
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s links to %s, which does not exist", page, m[1])
			} else if anchor != "" && !slices.Contains(anchors(read(t, target)), anchor) {
				t.Errorf("%s links to %s#%s, but that page has no such heading", page, m[1], anchor)
			}
		}
	}
}

// markdownFiles returns every Markdown file in the tree, including those in nested modules and test
// data. It skips only git's own files and build output.
func markdownFiles(t *testing.T) []string {
	t.Helper()
	var files []string
	err := filepath.WalkDir(".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "dist"}, name):
			return filepath.SkipDir
		case !entry.IsDir() && filepath.Ext(name) == ".md":
			files = append(files, name)
		}
		return nil
	})
	if err != nil || len(files) == 0 {
		t.Fatalf("found %d Markdown files: %v", len(files), err)
	}
	return files
}

// anchors returns the link fragments that GitHub generates for the headings of a page.
func anchors(page string) []string {
	var fragments []string
	punctuation := regexp.MustCompile(`[^\pL\pN _-]`)
	for _, heading := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(page, -1) {
		fragments = append(fragments, strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(heading[1]), ""), " ", "-"))
	}
	return fragments
}

// glob returns the files that match the patterns. Each pattern must match at least one file.
func glob(t *testing.T, patterns ...string) []string {
	t.Helper()
	var files []string
	for _, pattern := range patterns {
		matches, err := filepath.Glob(pattern)
		if err != nil || len(matches) == 0 {
			t.Fatalf("no file matches %s: %v", pattern, err)
		}
		files = append(files, matches...)
	}
	return files
}

func read(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
