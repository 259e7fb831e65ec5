package main

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

func TestSourceVersion(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"v1.2.3-dev $Format:%H$\n":                              "v1.2.3-dev",
		"v1.2.3-dev e7a0a405b1ed2c0c708ff933f0131089050b49a9\n": "v1.2.3-dev+e7a0a405b1ed",
		"v1.2.3":  "v1.2.3",
		"v1 abc ": "v1+abc",
	} {
		if got := sourceVersion(text); got != want {
			t.Errorf("%q is version %q, want %q", text, got, want)
		}
	}
	if got := sourceVersion(source); !regexp.MustCompile(`^v\d+\.\d+\.\d+`).MatchString(got) {
		t.Errorf("version.txt contains %q", got)
	}
}

// TestRelease_VersionWithoutGit checks that a build without VCS information reports the version
// in version.txt.
func TestRelease_VersionWithoutGit(t *testing.T) {
	proctest.SkipIfShort(t, "builds the belfry binary")
	t.Parallel()
	program := filepath.Join(t.TempDir(), "belfry")
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-o", program, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, arg := range []string{"version", "--version"} {
		out, err := exec.Command(program, arg).Output()
		if words := strings.Fields(string(out)); err != nil || len(words) < 2 || words[1] != sourceVersion(source) {
			t.Errorf("belfry %s prints %q (%v), want %s", arg, out, err, sourceVersion(source))
		}
	}
}

// TestArchiveHasItsCommit checks that git archive fills in the commit in version.txt.
func TestArchiveHasItsCommit(t *testing.T) {
	t.Parallel()
	head, err := exec.Command("git", "rev-parse", "--short=12", "HEAD").Output()
	if err != nil {
		t.Skip("not a checkout")
	}
	out, err := exec.Command("sh", "-c", `cd ../.. && git archive HEAD cli/belfry/version.txt | tar -xO`).Output()
	if err != nil || !strings.HasSuffix(sourceVersion(string(out)), "+"+strings.TrimSpace(string(head))) {
		t.Errorf("an archive of %s has %q (%v)", head, out, err)
	}
}
