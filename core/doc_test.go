package core_test

import (
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
)

func TestPackageCommentListsEveryMethod(t *testing.T) {
	text, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	for method := range reflect.TypeFor[*core.Scheduler]().Methods() {
		if link := "[Scheduler." + method.Name + "]"; !strings.Contains(string(text), link) {
			t.Errorf("add %s to one of the lists in doc.go", link)
		}
	}
}
