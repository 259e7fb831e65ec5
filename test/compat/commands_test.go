package compat_test

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// testCommands checks that every command, flag and flag value in the release's shell completion
// still exists. The completion offers the same commands and flags as the help.
func testCommands(t *testing.T, released, current string) {
	lines := 0
	known := map[string]bool{} // flags already compared; a flag has the same values in every command
	for paths := [][]string{nil}; len(paths) > 0; paths = paths[1:] {
		path := paths[0]
		words := map[string][]string{"-": complete(t, released, path, "-")}
		if len(path) < 3 {
			words[""] = complete(t, released, path, "")
		}
		for _, flag := range words["-"] {
			if !known[flag] {
				known[flag] = true
				words[flag+"="] = complete(t, released, path, flag+"=")
			}
		}
		for _, command := range words[""] {
			paths = append(paths, append(slices.Clone(path), command))
		}
		for begun, before := range words {
			if len(before) == 0 {
				continue
			}
			lines++
			command := strings.Join(path, " ")
			if isDeliberate(command + " " + begun) {
				continue
			}
			after := complete(t, current, path, begun)
			for _, w := range before {
				if !slices.Contains(after, w) && !isDeliberate(command+" "+w) {
					t.Errorf("belfry %s %s is gone", command, w)
				}
			}
		}
	}
	if lines < 50 || len(known) < 50 {
		t.Errorf("only %d lines and %d flags compared", lines, len(known))
	}
}

// complete returns the shell completions for word after the arguments in path.
func complete(t *testing.T, bin string, path []string, word string) []string {
	t.Helper()
	cmd := exec.Command(bin, append(append([]string{"__complete"}, path...), word)...)
	cmd.Env = append(os.Environ(), "BELFRY_BACKEND=")
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("complete %q: %v", path, err)
	}
	var words []string
	for line := range strings.Lines(string(out)) {
		w, _, _ := strings.Cut(strings.TrimSpace(line), "\t")
		words = append(words, w)
	}
	return words
}
