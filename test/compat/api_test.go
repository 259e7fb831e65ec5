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
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// testAPI checks that programs written against a release still compile with the current source.
func testAPI(t *testing.T, commit string) {
	before, after := packages(t, proctest.ReleasedSource(t, commit)), packages(t, "../..")
	if len(before) < 8 {
		t.Fatalf("only %d packages in the release", len(before))
	}
	adoptAliases(after["github.com/belfry-io/belfry/core"])
	adoptAliases(before["github.com/belfry-io/belfry/core"])
	for path, old := range before {
		now := after[path]
		if now == nil {
			t.Errorf("%s is gone", path)
			continue
		}
		for _, c := range apidiff.Changes(old, now).Changes {
			if !c.Compatible {
				t.Errorf("%s: %s", path, c.Message)
			}
		}
	}
}

// packages loads the public packages of a source tree from the compiler's export data.
func packages(t *testing.T, dir string) map[string]*types.Package {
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
		if p.Module != nil && p.Module.Main && p.Name != "main" && p.Export != "" && !slices.Contains(strings.Split(p.ImportPath, "/"), "internal") {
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
	return all
}

// adoptAliases makes pkg the owner of each type that it re-exports under the same name. apidiff would
// otherwise report the move itself, which is source compatible, and would not compare the type's
// fields and methods. testSource confirms the result with the compiler.
func adoptAliases(pkg *types.Package) {
	for _, name := range pkg.Scope().Names() {
		alias, ok := pkg.Scope().Lookup(name).(*types.TypeName)
		if !ok || !alias.IsAlias() {
			continue
		}
		if target, ok := types.Unalias(alias.Type()).(*types.Named); ok && target.Obj().Name() == name {
			*target.Obj() = *types.NewTypeName(alias.Pos(), pkg, name, target)
		}
	}
}
