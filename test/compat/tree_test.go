package compat_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// A sourceTree is the root module of one version.
type sourceTree struct {
	files    fs.FS
	public   map[string]*types.Package // by import path
	importer types.Importer            // for all packages of the module, and their dependencies
}

// loadTree loads the public packages of a source tree from the compiler's export data.
func loadTree(t *testing.T, dir string) *sourceTree {
	t.Helper()
	out := goList(t, dir, "-export", "-deps", "-json=ImportPath,Export,Name,Module", "./...")
	exports, public := map[string]string{}, []string(nil)
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		var p struct {
			ImportPath string `json:"ImportPath"`
			Export     string `json:"Export"`
			Name       string `json:"Name"`
			Module     *struct {
				Main bool `json:"Main"`
			} `json:"Module"`
		}
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		exports[p.ImportPath] = p.Export
		if p.Module != nil && p.Module.Main && p.Name != "main" && p.Export != "" && !isInternal(p.ImportPath) {
			public = append(public, p.ImportPath)
		}
	}
	imports := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		if exports[path] == "" {
			return nil, fmt.Errorf("no export data of %s", path)
		}
		return os.Open(exports[path])
	})
	all := map[string]*types.Package{}
	for _, path := range public {
		var err error
		if all[path], err = imports.Import(path); err != nil {
			t.Fatal(err)
		}
	}
	return &sourceTree{files: os.DirFS(dir), public: all, importer: imports}
}

func isInternal(path string) bool {
	return slices.Contains(strings.Split(path, "/"), "internal")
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
