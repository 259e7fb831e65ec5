package transfer_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestMatrixIsComplete fails if the table, its fixtures and the stored data have drifted apart. A new kind
// of record or a new field of a job's state needs a row in the table, and a fixture for that row.
func TestMatrixIsComplete(t *testing.T) {
	t.Parallel()
	var rows, keys []string
	fields := []string{"Format", "Compact", "Epoch", "Holder", "Transit", "extra"} // every operation rewrites or passes through these
	for row, f := range recordFixtures() {
		rows, keys, fields = append(rows, row), append(keys, f.keys...), append(fields, f.fields...)
	}
	for row, f := range workFixtures() {
		rows, fields = append(rows, row), append(fields, f.fields...)
	}
	var columns []string
	for _, op := range operations() {
		columns = append(columns, op.column)
	}
	matrix := readMatrix(t)
	wantCovered(t, "row of the table", slices.Collect(maps.Keys(matrix)), rows)
	wantCovered(t, "column of the table", slices.Collect(maps.Keys(matrix[rows[0]])), columns)
	wantCovered(t, "record key", recordKeys(t), keys)
	wantCovered(t, "field of a job's state", stateFields(t), fields)
}

// wantCovered checks that the fixtures cover exactly the items that exist.
func wantCovered(t *testing.T, kind string, existing, covered []string) {
	t.Helper()
	for _, item := range existing {
		if !slices.Contains(covered, item) {
			t.Errorf("no fixture covers the %s %q; add a row to %s, and a fixture for that row", kind, item, matrixPage)
		}
	}
	for _, item := range covered {
		if !slices.Contains(existing, item) {
			t.Errorf("a fixture covers the %s %q, which does not exist", kind, item)
		}
	}
}

// parseSources parses the files that match a pattern, except for tests.
func parseSources(t *testing.T, pattern string) []*ast.File {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	must(t, err)
	var files []*ast.File
	for _, path := range paths {
		if !strings.HasSuffix(path, "_test.go") {
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			must(t, err)
			files = append(files, file)
		}
	}
	return files
}

// recordKeys returns the keys and key prefixes of the packages that write records. It finds them by the
// names of their constants.
func recordKeys(t *testing.T) []string {
	t.Helper()
	isKey := regexp.MustCompile(`^key$|(Key|Prefix)$`)
	others := []string{"content.base64Key", "jobdef.MonitoringPrefix", "admin.TokenPrefix"}
	var keys []string
	for _, pkg := range []string{"core", "core/admin*", "core/internal/*", "notify", "archive"} {
		for _, file := range parseSources(t, filepath.Join("..", pkg, "*.go")) {
			for node := range ast.Preorder(file) {
				spec, ok := node.(*ast.ValueSpec)
				if !ok || len(spec.Values) != 1 || !isKey.MatchString(spec.Names[0].Name) || slices.Contains(others, file.Name.Name+"."+spec.Names[0].Name) {
					continue
				}
				if literal, ok := spec.Values[0].(*ast.BasicLit); ok && strings.HasPrefix(literal.Value, `"`) {
					keys = append(keys, strings.Trim(literal.Value, `"`))
				}
			}
		}
	}
	return keys
}

// stateFields returns the names of the fields of a job's state.
func stateFields(t *testing.T) []string {
	t.Helper()
	var names []string
	for node := range ast.Preorder(parseSources(t, "../core/internal/step/state.go")[0]) {
		spec, ok := node.(*ast.TypeSpec)
		if !ok || spec.Name.Name != "State" {
			continue
		}
		if state, ok := spec.Type.(*ast.StructType); ok {
			for _, field := range state.Fields.List {
				names = append(names, field.Names[0].Name)
			}
		}
	}
	return names
}
