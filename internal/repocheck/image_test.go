package repocheck

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestImageHasItsPackages checks that .dockerignore includes every directory needed to build the
// binary.
func TestImageHasItsPackages(t *testing.T) {
	t.Parallel()
	ignore, err := os.ReadFile(".dockerignore")
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "./cli/belfry").Output()
	if err != nil {
		t.Fatal(err)
	}
	for pkg := range strings.Lines(string(out)) {
		if path, own := strings.CutPrefix(strings.TrimSpace(pkg), module+"/"); own {
			if dir, _, _ := strings.Cut(path, "/"); !strings.Contains(string(ignore), "\n!"+dir+"\n") {
				t.Errorf(".dockerignore excludes %s from the build context; add !%s", path, dir)
			}
		}
	}
}
