package cli

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdline"
)

// TestEveryCommandIsDocumentedAndRun checks that every command has a section in the CLI reference and
// that a script runs it on every change.
func TestEveryCommandIsDocumentedAndRun(t *testing.T) {
	t.Parallel()
	docs := readAll(t, referencePath)
	scripts := readAll(t, "testdata/*.txtar")
	for _, path := range leaves(nil, commandsForTest()) {
		if !strings.Contains(docs, "# belfry "+path+"\n") {
			t.Errorf("%s has no section for belfry %s", referencePath, path)
		}
		if !strings.Contains(scripts, "belfry "+path) {
			t.Errorf("no script runs belfry %s", path)
		}
	}
}

// TestDocumentedCommandLinesAreValid checks that the command lines in the README, the docs and the
// help use only existing commands and flags.
func TestDocumentedCommandLinesAreValid(t *testing.T) {
	t.Parallel()
	text := typed(readDocs(t)+readAll(t, "../README.md")) + rootHelp + descriptions(commandsForTest())
	lines := 0
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "$ helm ") || strings.HasPrefix(line, "$ kubectl create ") {
			continue // "belfry" is the name of a release or a secret
		}
		_, line, found := strings.Cut(" "+strings.TrimPrefix(strings.TrimSpace(line), "$ "), " belfry ")
		if !found || strings.Contains(line, "`") || !strings.Contains(line, " ") && strings.ContainsAny(line, ".,;:") {
			continue // prose
		}
		for part := range strings.SplitSeq(line, "| belfry ") {
			lines++
			if _, err := cmdline.Normalize(commandsForTest(), words(part)); err != nil {
				t.Errorf("belfry %s: %v", strings.TrimSpace(part), err)
			}
		}
	}
	if lines < 20 {
		t.Errorf("only %d command lines were found", lines)
	}
}

// typed returns the lines of text that start with a shell prompt.
func typed(text string) string {
	var out strings.Builder
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "$ ") {
			out.WriteString(line)
		}
	}
	return out.String()
}

func leaves(path []string, commands []*cli.Command) []string {
	var found []string
	for _, c := range commands {
		if c.Hidden {
			continue // internal command
		}
		here := slices.Concat(path, []string{c.Name})
		if len(c.Subcommands) == 0 {
			found = append(found, strings.Join(here, " "))
		}
		found = append(found, leaves(here, c.Subcommands)...)
	}
	return found
}

func descriptions(commands []*cli.Command) string {
	var text strings.Builder
	for _, c := range commands {
		for line := range strings.Lines(c.Description) {
			if strings.HasPrefix(line, "  belfry ") {
				text.WriteString(line)
			}
		}
		text.WriteString("\n" + descriptions(c.Subcommands))
	}
	return text.String()
}

// readDocs returns the text of all Markdown files in docs and its subdirectories.
func readDocs(t *testing.T) string {
	t.Helper()
	var text strings.Builder
	err := filepath.WalkDir("../docs", func(path string, _ fs.DirEntry, err error) error {
		if err == nil && filepath.Ext(path) == ".md" {
			text.WriteString(readAll(t, path))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return text.String()
}

func readAll(t *testing.T, pattern string) string {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("%s: %v, %v", pattern, files, err)
	}
	var text strings.Builder
	for _, f := range files {
		data, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		text.Write(data)
	}
	return text.String()
}

// words splits a line into words, with enough shell quoting for the docs. It stops at a
// redirection, a comment or "&".
func words(line string) []string {
	var out []string
	var word strings.Builder
	quote, open := rune(0), false
	flush := func() {
		if open {
			out = append(out, word.String())
		}
		word.Reset()
		open = false
	}
	for _, r := range strings.TrimSpace(line) {
		switch {
		case quote != 0 && r == quote:
			quote = 0
		case quote == 0 && (r == '\'' || r == '"'):
			quote, open = r, true
		case quote == 0 && r == ' ':
			flush()
		case quote == 0 && !open && (r == '>' || r == '#' || r == '&'):
			return out
		default:
			word.WriteRune(r)
			open = true
		}
	}
	flush()
	return out
}
