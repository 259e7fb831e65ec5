package proctest

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// BuildBelfry brings the development build of belfry up to date, as `make dev` does, and returns its
// path. All tests share that file, so it is linked only after a change.
func BuildBelfry(t testing.TB) string {
	t.Helper()
	return build(t, "cli/belfry")
}

// BuildFaultPod builds test/faultpod and returns its path. [StartPod] accepts it in place of the
// belfry binary.
func BuildFaultPod(t testing.TB) string {
	t.Helper()
	return build(t, "test/faultpod")
}

func build(t testing.TB, pkg string) string {
	t.Helper()
	SkipIfShort(t, "builds "+pkg)
	root, err := ModuleRoot()
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(root, "bin", "dev")
	lock, err := lockDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close() //nolint:errcheck // the file is empty
	// The build runs in the package's directory, so it uses the module that contains the package.
	bin := filepath.Join(dir, filepath.Base(pkg))
	out, err := exec.Command("go", "build", "-C", filepath.Join(root, pkg), "-o", bin, ".").CombinedOutput()
	if err != nil {
		t.Fatalf("build %s: %v\n%s", pkg, err, out)
	}
	return bin
}
