package archive

import (
	"cmp"
	"errors"
	"iter"
	"strings"
	"testing"
)

func TestMergeNewestFirst(t *testing.T) {
	t.Parallel()
	// An item's first character is its time. The item "error" fails, and the reader stops after "5stop".
	byTime := func(a, b string) int { return cmp.Compare(a[0], b[0]) }
	cases := []struct {
		name  string
		lists []string
		want  string
	}{
		{"no lists", nil, ""},
		{"interleaved", []string{"5 2", "", "6 4 3 1"}, "6 5 4 3 2 1"},
		{"equal times", []string{"2a 2b", "3 2c", "2d"}, "3 2a 2b 2c 2d"},
		{"error at the start", []string{"9", "error"}, "error"},
		{"later error", []string{"9 1", "5 error 4"}, "9 5 error"},
		{"reader stops", []string{"9 1", "5stop error"}, "9 5stop"},
	}
	for _, c := range cases {
		openLists := 0
		var lists []iter.Seq2[string, error]
		for _, text := range c.lists {
			lists = append(lists, func(yield func(string, error) bool) {
				openLists++
				defer func() { openLists-- }()
				for item := range strings.FieldsSeq(text) {
					var err error
					if item == "error" {
						err = errors.New(item)
						item = ""
					}
					if !yield(item, err) {
						return
					}
				}
			})
		}
		var items []string
		for item, err := range mergeNewestFirst(lists, byTime) {
			if err != nil {
				item = err.Error()
			}
			items = append(items, item)
			if item == "5stop" {
				break
			}
		}
		if got := strings.Join(items, " "); got != c.want || openLists != 0 {
			t.Errorf("%s: got %q with %d lists left open, want %q", c.name, got, openLists, c.want)
		}
	}
}
