package cmdutil

import (
	"fmt"
	"slices"
	"testing"
)

func TestIDListBeyondMemory(t *testing.T) {
	t.Parallel()
	var list IDList
	defer list.Close()
	var want, got []string
	for i := range spoolMemory/100 + 1 {
		want = append(want, fmt.Sprintf("%099d", i))
		if err := list.Add(want[i]); err != nil {
			t.Fatal(err)
		}
	}
	for page, err := range list.Pages(1000) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, page...)
	}
	if !slices.Equal(got, want) || list.spool.file == nil {
		t.Errorf("got %d IDs from the file %v, want %d", len(got), list.spool.file, len(want))
	}
}
