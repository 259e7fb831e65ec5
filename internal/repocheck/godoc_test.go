package repocheck

import (
	"go/ast"
	"go/doc"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestPublicCommentsCiteNoRules checks the comments that go doc shows for public packages. Their readers
// do not have the design notes, which define the rule numbers.
func TestPublicCommentsCiteNoRules(t *testing.T) {
	t.Parallel()
	rule := regexp.MustCompile(`(?:Cloudflare\s+)?\bR[1-9]\d*\b`)
	packages := readDocs(t)
	checked := 0
	for dir, pkg := range packages {
		if slices.Contains(strings.Split(dir, "/"), "internal") {
			continue
		}
		for _, text := range packages.shownComments(pkg) {
			checked++
			for _, cited := range rule.FindAllString(text, -1) {
				if strings.HasPrefix(cited, "R") { // Cloudflare R2 is a product
					t.Errorf("the documentation of %s cites %s; state the rule instead, or move the number to an unexported comment:\n%s", dir, cited, text)
				}
			}
		}
	}
	if checked < 1000 {
		t.Errorf("found only %d comments", checked)
	}
}

// A documented is the exported part of one package.
type documented struct {
	*doc.Package

	imports map[string]string // the directory of each imported package of this module, by its local name
}

// docsByDir holds the documentation of every package.
type docsByDir map[string]documented

func readDocs(t *testing.T) docsByDir {
	t.Helper()
	all, fset := sources(t)
	files := map[string][]*ast.File{}
	for _, s := range all {
		if !s.test {
			files[s.pkg] = append(files[s.pkg], s.file)
		}
	}
	packages := docsByDir{}
	for dir := range files {
		imports := importedDirs(files[dir])
		pkg, err := doc.NewFromFiles(fset, files[dir], dir)
		if err != nil {
			t.Fatal(err)
		}
		packages[dir] = documented{pkg, imports}
	}
	return packages
}

func importedDirs(files []*ast.File) map[string]string {
	dirs := map[string]string{}
	for _, file := range files {
		for _, spec := range file.Imports {
			dir, own := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module+"/")
			switch {
			case !own:
			case spec.Name != nil:
				dirs[spec.Name.Name] = dir
			default:
				dirs[path.Base(dir)] = dir
			}
		}
	}
	return dirs
}

// shownComments returns the package comment and the comments of all exported names.
func (d docsByDir) shownComments(pkg documented) []string {
	texts := append(memberComments(slices.Concat(pkg.Consts, pkg.Vars), pkg.Funcs), pkg.Doc)
	for _, typ := range pkg.Types {
		texts = append(texts, d.typeComments(pkg, typ)...)
	}
	return texts
}

// typeComments returns the comments of a type, its fields and its methods. It follows an alias to
// another package.
func (d docsByDir) typeComments(pkg documented, typ *doc.Type) []string {
	texts := memberComments(slices.Concat(typ.Consts, typ.Vars), slices.Concat(typ.Funcs, typ.Methods))
	texts = append(append(texts, typ.Doc), commentsIn(typ.Decl)...)

	spec, _ := typ.Decl.Specs[0].(*ast.TypeSpec)
	target, qualified := spec.Type.(*ast.SelectorExpr)
	if !spec.Assign.IsValid() || !qualified {
		return texts
	}
	qualifier, _ := target.X.(*ast.Ident)
	if origin, own := d[pkg.imports[qualifier.Name]]; own {
		for _, aliased := range origin.Types {
			if aliased.Name == target.Sel.Name {
				texts = append(texts, d.typeComments(origin, aliased)...)
			}
		}
	}
	return texts
}

func memberComments(values []*doc.Value, funcs []*doc.Func) []string {
	var texts []string
	for _, value := range values {
		texts = append(append(texts, value.Doc), commentsIn(value.Decl)...)
	}
	for _, f := range funcs {
		texts = append(texts, f.Doc)
	}
	return texts
}

// commentsIn returns the comments of the fields, methods and values in a declaration.
func commentsIn(decl ast.Decl) []string {
	var texts []string
	for node := range ast.Preorder(decl) {
		if comment, ok := node.(*ast.CommentGroup); ok {
			texts = append(texts, comment.Text())
		}
	}
	return texts
}
