package compat_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// documentedNames returns the Go names that the examples, the README and the manual of a source tree
// show, such as "core.Job" and "core.Job.ID". The manual's Go blocks are quotes from the examples.
func documentedNames(t *testing.T, tree *sourceTree) map[string]bool {
	t.Helper()
	examples, pages := userDocs(t, tree.files)
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}, Types: map[ast.Expr]types.TypeAndValue{}}
	for _, files := range examples {
		typeCheck(t, tree, files, info)
	}
	exported := exportedNames(tree.public)
	documented := usedNames(exported, info)

	var spans []string
	for _, page := range pages {
		text, err := fs.ReadFile(tree.files, page)
		if err != nil {
			t.Fatal(err)
		}
		spans = append(spans, codeSpans(string(text))...)
	}
	addMentioned(documented, slices.Collect(maps.Keys(exported)), spans)
	return documented
}

// userDocs returns the files of each example package, and the pages of the README and the manual.
func userDocs(t *testing.T, files fs.FS) (examples map[string][]string, pages []string) {
	t.Helper()
	examples = map[string][]string{}
	err := fs.WalkDir(files, ".", func(name string, _ fs.DirEntry, err error) error {
		top, _, _ := strings.Cut(name, "/")
		switch {
		case path.Ext(name) == ".md" && slices.Contains([]string{"README.md", "docs", "examples"}, top):
			pages = append(pages, name)
		case path.Ext(name) != ".go" || isInternal(name):
		case top == "examples" || strings.HasPrefix(path.Base(name), "example"):
			examples[path.Dir(name)] = append(examples[path.Dir(name)], name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return examples, pages
}

// typeCheck adds the identifiers and expressions in the Go files of one directory to info.
func typeCheck(t *testing.T, tree *sourceTree, names []string, info *types.Info) {
	t.Helper()
	positions, packages := token.NewFileSet(), map[string][]*ast.File{}
	for _, name := range names {
		text, err := fs.ReadFile(tree.files, name)
		if err != nil {
			t.Fatal(err)
		}
		file, err := parser.ParseFile(positions, name, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		packages[file.Name.Name] = append(packages[file.Name.Name], file)
	}

	// Some examples import packages that the root module lacks, such as a database driver. The type
	// checker continues after these errors, and still resolves belfry's names.
	config := types.Config{Importer: tree.importer, Error: func(error) {}}
	for name, files := range packages {
		_, _ = config.Check(name, positions, files, info)
	}
}

// usedNames returns the exported names that the code in info uses. Embedding and aliases give a member
// several names. Such a name counts only if the code imports its package and has a value of its type.
func usedNames(exported map[string]types.Object, info *types.Info) map[string]bool {
	used, imported := map[types.Object]bool{}, map[*types.Package]bool{}
	for _, object := range info.Uses {
		used[origin(object)] = true
		if name, ok := object.(*types.PkgName); ok {
			imported[name.Imported()] = true
		}
	}
	hasValue := map[*types.TypeName]bool{}
	for _, expression := range info.Types {
		hasValue[declaration(expression.Type)] = true
	}

	names := map[string]bool{}
	for name, object := range exported {
		ownerName, member := splitMember(name)
		owner := exported[ownerName]
		if used[object] && imported[owner.Pkg()] && (member == "" || hasValue[declaration(owner.Type())]) {
			names[name] = true
		}
	}
	return names
}

// declaration returns the declaration of a named type or of a pointer's named type, or nil.
func declaration(typ types.Type) *types.TypeName {
	switch typ := types.Unalias(typ).(type) {
	case *types.Pointer:
		return declaration(typ.Elem())
	case *types.Named:
		return typ.Obj()
	default:
		return nil
	}
}

// origin returns the declaration of a field or method that may belong to an instance of a generic type.
func origin(object types.Object) types.Object {
	switch object := object.(type) {
	case *types.Func:
		return object.Origin()
	case *types.Var:
		return object.Origin()
	default:
		return object
	}
}

// exportedNames returns the exported objects of some packages, including fields and methods, by
// names such as "core.Job.ID".
func exportedNames(packages map[string]*types.Package) map[string]types.Object {
	all := map[string]types.Object{}
	for _, pkg := range packages {
		for _, name := range pkg.Scope().Names() {
			object := pkg.Scope().Lookup(name)
			if !object.Exported() {
				continue
			}
			name = pkg.Name() + "." + name
			all[name] = object
			if _, isType := object.(*types.TypeName); !isType {
				continue
			}
			for _, member := range members(object.Type()) {
				if member.Exported() {
					all[name+"."+member.Name()] = origin(member)
				}
			}
		}
	}
	return all
}

// members returns the fields and methods of a type, including promoted ones.
func members(typ types.Type) []types.Object {
	var all []types.Object
	if fields, ok := typ.Underlying().(*types.Struct); ok {
		for field := range fields.Fields() {
			if field.Embedded() {
				all = append(all, members(field.Type())...)
			}
		}
		for field := range fields.Fields() { // these come later, because they hide promoted fields
			all = append(all, field)
		}
	}
	for _, receiver := range []types.Type{typ, types.NewPointer(typ)} {
		for method := range types.NewMethodSet(receiver).Methods() {
			all = append(all, method.Obj())
		}
	}
	return all
}

var (
	codeBlock = regexp.MustCompile("(?s)```.*?```")
	codeSpan  = regexp.MustCompile("`[^`]+`")
	selector  = regexp.MustCompile(`\w[\w.-]*`) // a hyphen keeps a header such as Retry-After in one piece
)

// codeSpans returns the inline code of a Markdown text.
func codeSpans(text string) []string {
	return codeSpan.FindAllString(codeBlock.ReplaceAllString(text, ""), -1)
}

// addMentioned adds the exported names that the code spans mention to documented. A name without a
// package, as in `Options.Drain`, belongs to core. In `Pause` or `run.Fire`, the type is missing too,
// so the span counts for every documented type that has such a member.
func addMentioned(documented map[string]bool, exported, spans []string) {
	unqualified := map[string]bool{}
	for _, mention := range selector.FindAllString(strings.Join(spans, " "), -1) {
		name := mention
		if !slices.Contains(exported, name) {
			name = "core." + mention
		}
		if slices.Contains(exported, name) {
			documented[name] = true
		}
		if !strings.Contains(mention, ".") || !documented[name] {
			for part := range strings.SplitSeq(mention, ".") {
				unqualified[part] = true
			}
		}
	}

	shown := map[string]bool{} // types that are documented themselves or through a member
	for name := range documented {
		owner, _ := splitMember(name)
		shown[owner] = true
	}
	for _, name := range exported {
		if owner, member := splitMember(name); member != "" && shown[owner] && unqualified[member] {
			documented[name] = true
		}
	}
}

// splitMember splits "core.Job.ID" into "core.Job" and "ID". The member of "core.Job" is "".
func splitMember(name string) (owner, member string) {
	pkg, rest, _ := strings.Cut(name, ".")
	declared, member, _ := strings.Cut(rest, ".")
	return pkg + "." + declared, member
}

func TestAddMentioned(t *testing.T) {
	t.Parallel()
	exported := strings.Fields(`core.Run core.Run.Fire core.Run.Job core.Options core.Options.Drain core.Options.Name
		core.Retry core.Survey core.Survey.Fire core.Lock web.Handler web.Options web.Options.Drain`)
	const page = "Use `web.Handler(s, nil)`, `Options.Drain`, `run.Fire` and `Retry-After`, but not Lock.\n```text\n`core.Survey`\n```\n"
	documented := map[string]bool{"core.Run": true}
	addMentioned(documented, exported, codeSpans(page))
	want := []string{"core.Options.Drain", "core.Run", "core.Run.Fire", "web.Handler"}
	if got := slices.Sorted(maps.Keys(documented)); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
