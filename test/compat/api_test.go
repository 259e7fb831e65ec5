package compat_test

import (
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

const corePath = "github.com/belfry-io/belfry/core"

// testAPI checks that programs still compile if they use only the Go names that a release documents.
func testAPI(t *testing.T, commit string) {
	before, after := loadTree(t, proctest.ReleasedSource(t, commit)), loadTree(t, "../..")
	documented := documentedNames(t, before)
	if len(documented) < 300 {
		t.Fatalf("only %d documented names in the release", len(documented))
	}
	adoptAliases(before.public[corePath])
	adoptAliases(after.public[corePath])
	for path, old := range before.public {
		now := after.public[path]
		if now == nil {
			now = types.NewPackage(path, old.Name()) // all names are gone
		}
		for _, c := range apidiff.Changes(old, now).Changes {
			name := old.Name() + "." + changedName(c.Message)
			if !c.Compatible && isPromised(old, name, documented) && !isDeliberate(name) {
				t.Errorf("%s: %s", path, c.Message)
			}
		}
	}
}

// isPromised reports whether an incompatible change of a name in pkg can break a program that uses only
// documented names. Such a program may implement a documented interface, so all its methods count.
func isPromised(pkg *types.Package, name string, documented map[string]bool) bool {
	owner, member := splitMember(name)
	if member == "" { // a type also counts if only its members are documented
		return slices.ContainsFunc(slices.Collect(maps.Keys(documented)), func(d string) bool { return d == name || strings.HasPrefix(d, name+".") })
	}
	declared := pkg.Scope().Lookup(strings.TrimPrefix(owner, pkg.Name()+"."))
	return documented[name] || documented[owner] && types.IsInterface(declared.Type())
}

var receiverSyntax = regexp.MustCompile(`[(*)]|\[.*?\]`)

// changedName returns the name that a message of apidiff is about, such as "Scheduler.Put".
func changedName(message string) string {
	subject, _, _ := strings.Cut(message, ": ")
	subject = receiverSyntax.ReplaceAllString(subject, "")
	if method, receiver, promoted := strings.Cut(subject, ", method set of "); promoted {
		return receiver + method[strings.LastIndex(method, "."):]
	}
	return subject
}

func TestChangedName(t *testing.T) {
	t.Parallel()
	for message, want := range map[string]string{
		"Every: changed from func(int) to func()":         "Every",
		"Options.Drain: removed":                          "Options.Drain",
		"(*Scheduler).Put: removed":                       "Scheduler.Put",
		"Kind[T].Handle: removed":                         "Kind.Handle",
		"(*Job).Equal, method set of *JobStatus: removed": "JobStatus.Equal",
	} {
		if got := changedName(message); got != want {
			t.Errorf("%q is about %q, want %q", message, got, want)
		}
	}
}

// adoptAliases makes pkg the owner of each type that it re-exports under the same name. apidiff would
// otherwise report the move itself, which is source compatible, and would not compare the type's
// fields and methods.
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
