package compat_test

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

const (
	modulePrefix = "github.com/belfry-io/belfry/"

	// overlayDir is where a release's files appear in the current module. It does not exist on disk.
	overlayDir = "released"
)

// testSource compiles a release's examples and its external tests of core against the current
// source. Unlike testAPI, it lets the compiler decide, so it accepts a type that has become an alias.
func testSource(t *testing.T, commit string) {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	release := proctest.ReleasedSource(t, commit)
	overlay := writeOverlay(t, root, release, clientFiles(t, release))
	// With -export, "go list" compiles like "go test -c", but saves the time for linking.
	goList(t, root, "-overlay", overlay, "-export", "-test", "./"+overlayDir+"/...")
}

// clientFiles returns the examples of a release, its external tests of core, and the internal
// helpers that they import. The paths are relative to the release's directory.
func clientFiles(t *testing.T, release string) []string {
	t.Helper()
	var files, imports []string
	// The pattern does not match examples that are separate modules.
	for _, example := range listSources(t, release, "./examples/...") {
		files = append(files, example.paths(example.GoFiles, example.TestGoFiles, example.XTestGoFiles)...)
		imports = slices.Concat(imports, example.Imports, example.TestImports, example.XTestImports)
	}
	core := listSources(t, release, "./core")[0]
	if len(files) == 0 || len(core.XTestGoFiles) == 0 {
		t.Fatal("the release has no examples or no external tests of core")
	}
	files = append(files, core.paths(core.XTestGoFiles)...)
	imports = append(imports, core.XTestImports...)

	// Internal packages may change freely, so the release brings its own.
	added := map[string]bool{}
	for len(imports) > 0 {
		path := imports[0]
		imports = imports[1:]
		isHelper := strings.HasPrefix(path, modulePrefix+"internal/") || strings.HasPrefix(path, modulePrefix+"core/internal/")
		if !isHelper || added[path] {
			continue
		}
		added[path] = true
		helper := listSources(t, release, path)[0]
		files = append(files, helper.paths(helper.GoFiles)...)
		imports = append(imports, helper.Imports...)
	}
	return files
}

// writeOverlay returns the path of an overlay file that adds a release's files to the module in root.
// An overlay leaves the checkout unchanged, and its stable paths let the build cache work.
func writeOverlay(t *testing.T, root, release string, files []string) string {
	t.Helper()
	temporary := t.TempDir()
	write := func(name string, content []byte) string {
		path := filepath.Join(temporary, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	// Only the imports of helpers are redirected. All other imports resolve to the current source.
	redirect := strings.NewReplacer(
		modulePrefix+"internal/", modulePrefix+overlayDir+"/internal/",
		modulePrefix+"core/internal/", modulePrefix+overlayDir+"/core/internal/",
		// This function is in the release's export_test.go, so it is not part of the API.
		"core.PauseLikeOldClient(", "func(...any) error { return nil }(",
	)
	replacements := map[string]string{}
	for _, name := range files {
		source, err := os.ReadFile(filepath.Join(release, name))
		if err != nil {
			t.Fatal(err)
		}
		redirected := redirect.Replace(string(source))
		replacements[filepath.Join(root, overlayDir, name)] = write(name, []byte(redirected))
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replacements})
	if err != nil {
		t.Fatal(err)
	}
	return write("overlay.json", overlay)
}

// A sourcePackage is a package as "go list -json" describes it.
type sourcePackage struct {
	ImportPath   string   `json:"ImportPath"`
	GoFiles      []string `json:"GoFiles"`
	TestGoFiles  []string `json:"TestGoFiles"`
	XTestGoFiles []string `json:"XTestGoFiles"`
	Imports      []string `json:"Imports"`
	TestImports  []string `json:"TestImports"`
	XTestImports []string `json:"XTestImports"`
}

// paths converts names of the package's files to paths relative to the module's root.
func (p *sourcePackage) paths(names ...[]string) []string {
	dir := strings.TrimPrefix(p.ImportPath, modulePrefix)
	var paths []string
	for _, name := range slices.Concat(names...) {
		paths = append(paths, filepath.Join(dir, name))
	}
	return paths
}

func listSources(t *testing.T, dir, pattern string) []sourcePackage {
	t.Helper()
	// Naming the fields saves "go list" from loading and hashing the dependencies.
	const fields = "ImportPath,GoFiles,TestGoFiles,XTestGoFiles,Imports,TestImports,XTestImports"
	decoder := json.NewDecoder(bytes.NewReader(goList(t, dir, "-json="+fields, pattern)))
	var all []sourcePackage
	for decoder.More() {
		var listed sourcePackage
		if err := decoder.Decode(&listed); err != nil {
			t.Fatal(err)
		}
		all = append(all, listed)
	}
	return all
}

// goList runs "go list" in dir and returns its output.
func goList(t *testing.T, dir string, args ...string) []byte {
	t.Helper()
	cmd := exec.Command("go", append([]string{"list"}, args...)...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOWORK=off")
	var errs bytes.Buffer
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v in %s: %v\n%s", cmd, dir, err, &errs)
	}
	if len(out) == 0 { // "go list" only warns if a pattern matches nothing
		t.Fatalf("%v in %s found no packages\n%s", cmd, dir, &errs)
	}
	return out
}
