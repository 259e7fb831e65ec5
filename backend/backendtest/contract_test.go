package backendtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// contract returns the sentences of the contract in order. They come from the comments on the
// types, methods and fields in the files that declare the Store, the Locker and their data types.
func contract(t *testing.T) []string {
	t.Helper()
	var sentences []string
	for _, file := range []string{"store.go", "store_incidents.go", "store_locker.go", "store_rejoin.go", "storetype/record.go", "storetype/session.go"} {
		f, err := parser.ParseFile(token.NewFileSet(), "../../core/"+file, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range f.Decls {
			g, ok := d.(*ast.GenDecl)
			if !ok || g.Tok != token.TYPE {
				continue
			}
			ast.Inspect(g, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.GenDecl:
					sentences = append(sentences, split(n.Doc)...)
				case *ast.Field:
					sentences = append(sentences, split(n.Doc)...)
					sentences = append(sentences, split(n.Comment)...)
				}
				return true
			})
		}
	}
	return sentences
}

// boundary matches a period followed by the start of another sentence.
var boundary = regexp.MustCompile(`\. ([A-Z\[])`)

// split returns the sentences of a comment, each on one line and without its final period.
func split(c *ast.CommentGroup) []string {
	text := strings.Join(strings.Fields(c.Text()), " ")
	if text == "" {
		return nil
	}
	text = boundary.ReplaceAllString(strings.TrimSuffix(text, "."), "\n$1")
	return strings.Split(text, "\n")
}

func TestEveryRuleIsASentenceOfTheContract(t *testing.T) {
	t.Parallel()
	sentences := contract(t)
	names := make(map[string]bool)
	for _, c := range Cases() {
		if names[c.Name] {
			t.Errorf("two cases are named %q", c.Name)
		}
		names[c.Name] = true
		if len(c.Rules) == 0 {
			t.Errorf("case %q has no rules", c.Name)
		}
		for _, rule := range c.Rules {
			if !slices.Contains(sentences, rule) {
				t.Errorf("case %q: the contract does not contain %q", c.Name, rule)
			}
		}
	}
}

func TestEverySentenceOfTheContractIsEnforced(t *testing.T) {
	t.Parallel()
	enforced := make(map[string]bool)
	for _, c := range Cases() {
		for _, rule := range c.Rules {
			enforced[rule] = true
		}
	}
	sentences := contract(t)
	if len(sentences) < 100 {
		t.Fatalf("found only %d sentences; the contract was not parsed correctly", len(sentences))
	}
	for _, s := range sentences {
		_, untestable := untestableSentences()[s]
		switch {
		case enforced[s] && untestable:
			t.Errorf("a case enforces a sentence that is listed as untestable: %q", s)
		case !enforced[s] && !untestable:
			t.Errorf("no case enforces %q", s)
		}
	}
	for s, reason := range untestableSentences() {
		if !slices.Contains(sentences, s) {
			t.Errorf("%q is listed as untestable but is not in the contract", s)
		}
		if reason == "" {
			t.Errorf("%q is listed as untestable without a reason", s)
		}
	}
}
