package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"testing"
)

// sleeps returns the positions of time.Sleep calls outside functions passed to bubble.Test.
func sleeps(f *ast.File) []token.Pos {
	var (
		found   []token.Pos
		bubbles []*ast.FuncLit
	)
	ast.Inspect(f, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return true
		}
		switch types.ExprString(call.Fun) {
		case "bubble.Test", "clustertest.WithPods", "clustertest.WithDistantPods", "clustertest.WithCluster",
			"withFleet", "withQuota", "withSlowClient", "withBusyPod", "withSite": // the others wrap bubble.Test
			for _, arg := range call.Args {
				if lit, ok := arg.(*ast.FuncLit); ok {
					bubbles = append(bubbles, lit)
				}
			}
		case "time.Sleep":
			if !slices.ContainsFunc(bubbles, func(b *ast.FuncLit) bool { return b.Pos() <= n.Pos() && n.End() <= b.End() }) {
				found = append(found, n.Pos())
			}
		}
		return true
	})
	return found
}

// TestNoSleepOutsideBubbles allows time.Sleep only on the fake clock of testing/synctest. The fault
// tests, the migration tests and the scale benchmark are exempt because they run a workload on real
// servers for a fixed time.
func TestNoSleepOutsideBubbles(t *testing.T) {
	t.Parallel()
	files, fset := sources(t)
	for _, s := range files {
		if !s.test || s.pkg == "test/faults" || s.pkg == "test/scale" || s.pkg == "test/migration" {
			continue
		}
		for _, pos := range sleeps(s.file) {
			t.Errorf("%v: time.Sleep outside a function passed to bubble.Test", fset.Position(pos))
		}
	}
}

func TestSleepsAreFound(t *testing.T) {
	t.Parallel()
	const text = `package x
func TestA(t *testing.T) { time.Sleep(1) }
func TestB(t *testing.T) { bubble.Test(t, func(t *testing.T) { go func() { time.Sleep(2) }() }); time.Sleep(3) }
func TestC(t *testing.T) { f := func() { time.Sleep(4) }; f() }
`
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, "x.go", text, 0)
	if err != nil {
		t.Fatal(err)
	}
	var lines []int
	for _, pos := range sleeps(f) {
		lines = append(lines, fset.Position(pos).Line)
	}
	if !slices.Equal(lines, []int{2, 3, 4}) {
		t.Errorf("sleeps are found in lines %d, want 2, 3 and 4", lines)
	}
}

// TestBubblesAreGuarded requires bubble.Test in place of synctest.Test, which can crash the race
// detector.
func TestBubblesAreGuarded(t *testing.T) {
	t.Parallel()
	files, fset := sources(t)
	var callers []string
	for _, s := range files {
		ast.Inspect(s.file, func(n ast.Node) bool {
			if name, ok := n.(*ast.SelectorExpr); ok && types.ExprString(name) == "synctest.Test" {
				callers = append(callers, fset.Position(n.Pos()).Filename)
			}
			return true
		})
	}
	if want := []string{"internal/testutil/bubble/bubble.go"}; !slices.Equal(callers, want) {
		t.Errorf("synctest.Test is used in %v, want only %v; use bubble.Test instead", callers, want)
	}
}
