package core_test

import (
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// docLink matches a link such as [Scheduler.Run], and captures the type, if any, and the name.
var docLink = regexp.MustCompile(`\[(?:(\w+)\.)?(\w+)\]`)

func packageDoc(t *testing.T) *doc.Package {
	t.Helper()
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	fset := token.NewFileSet()
	var files []*ast.File
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(fset, name, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	pkg, err := doc.NewFromFiles(fset, files, "core")
	if err != nil {
		t.Fatal(err)
	}
	return pkg
}

func TestPackageCommentListsFewNamesForEachReader(t *testing.T) {
	t.Parallel()
	const maxNames = 25
	text := packageDoc(t).Doc
	readerOf := map[string]string{}
	for _, reader := range []string{"applications", "operators", "backend authors"} {
		_, section, _ := strings.Cut(text, "\n# For "+reader+"\n")
		section, _, _ = strings.Cut(section, "\n# ")
		links := docLink.FindAllString(section, -1)
		if len(links) == 0 || len(links) > maxNames {
			t.Errorf("the section \"For %s\" of doc.go links to %d names, want 1 to %d", reader, len(links), maxNames)
		}
		for _, link := range links {
			if other, listed := readerOf[link]; listed {
				t.Errorf("doc.go lists %s for %s and again for %s; list it once", link, other, reader)
			}
			readerOf[link] = reader
		}
	}
}

func TestPackageCommentLinksResolve(t *testing.T) {
	t.Parallel()
	pkg := packageDoc(t)
	links := docLink.FindAllStringSubmatch(pkg.Doc, -1)
	if len(links) == 0 {
		t.Fatal("doc.go has no links")
	}
	for _, link := range links {
		if !pkg.Parser().LookupSym(link[1], link[2]) {
			t.Errorf("doc.go links to %s, which does not exist", link[0])
		}
	}
}
