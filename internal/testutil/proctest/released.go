package proctest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
)

// These are the commits of the releases. The data that each release stored must open in every later
// version, and the last release is the baseline of all other compatibility checks.
const (
	FirstRelease  = "d928104c333975b9e3194fe98df7bbae9c0baa6b" // 0.1.0
	SecondRelease = "80bd04a2e1285f6e23ec6a8e4d2db7f1c93d83e7" // 0.2.0
	ThirdRelease  = "c368a1b43a8bdae30b5c0205a703b26f92a645f4" // 0.3.0
	FourthRelease = "f04013a3692bdf449e5100b69081e1a819641d23" // 0.4.0
	FifthRelease  = "9bf76c3736b85df9de9589721b0d3478f0817a30" // 0.5.0
	SixthRelease  = "2c3bd8318428387403b6bd07989f7bfa72dcf2b9" // 0.6.0
)

// Releases returns the commits of all releases, oldest first.
func Releases() []string {
	return []string{FirstRelease, SecondRelease, ThirdRelease, FourthRelease, FifthRelease, SixthRelease}
}

// ReleasedSource returns a directory with the source of a commit from this checkout's history.
// Without that history the test is skipped, or fails if BELFRY_REQUIRE names history.
func ReleasedSource(t testing.TB, commit string) string {
	t.Helper()
	SkipIfShort(t, "builds a release")
	root, err := ModuleRoot()
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("git", "-C", root, "cat-file", "-e", commit+"^{commit}").CombinedOutput(); err != nil {
		Missing(t, "history", fmt.Sprintf("the released commit %.7s is not in the history: %v %s", commit, err, out))
	}
	dir, err := MakeOnce("released-"+commit[:7], "source", func(path string) error {
		if err := os.Mkdir(path, 0o700); err != nil {
			return err
		}
		out, err := exec.Command("sh", "-c", `git -C "$1" archive "$2" | tar -x -C "$3"`, "sh", root, commit, path).CombinedOutput()
		if err != nil {
			return fmt.Errorf("extract commit %.7s: %w\n%s", commit, err, out)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// BuildReleased returns the path of a commit's belfry binary, which is built once per machine. It
// uses the same build settings as [BuildBelfry], so that both share compiled dependencies.
func BuildReleased(t testing.TB, commit string) string {
	t.Helper()
	src := ReleasedSource(t, commit)
	path, err := MakeOnce("released-"+commit[:7], "belfry-"+runtime.Version(), func(path string) error {
		cmd := exec.Command("go", "build", "-o", path, "./cli/belfry")
		cmd.Dir = src
		cmd.Env = append(os.Environ(), "GOWORK=off")
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("build %s: %w\n%s", filepath.Join(src, "cli", "belfry"), err, out)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return path
}
