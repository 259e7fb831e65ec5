package output

import (
	"errors"
	"io"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

func writeList(t *testing.T, format string, n int, cause error) (got, whole string) {
	t.Helper()
	var out, rows strings.Builder
	l, items := NewList(&out, format, "ID", "N"), []any{}
	Row(&rows, "ID", "N")
	for i := range n {
		id := "a"
		if i == 1 {
			id = "the <widest> 名前\n\n"
		}
		items = append(items, map[string]string{"id": id})
		Row(&rows, id, i)
		if err := l.Add(items[i], func(w io.Writer) { Row(w, id, i) }); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.End(cause); !errors.Is(err, cause) {
		t.Fatalf("got the error %v, want %v", err, cause)
	}
	if format == FormatTable {
		return out.String(), layout(rows.String(), 0)
	}
	data, err := Encode(items, format)
	if err != nil {
		t.Fatal(err)
	}
	return out.String(), string(data)
}

func TestListEqualsWholeOutput(t *testing.T) {
	t.Parallel()
	for _, format := range []string{FormatTable, FormatJSON, FormatYAML} {
		for _, n := range []int{0, 1, 3, heldItems + 1} {
			if got, want := writeList(t, format, n, nil); got != want {
				t.Errorf("%s, %d items: got %.200q, want %.200q", format, n, got, want)
			}
		}
	}
}

func TestFailedListDoesNotLookComplete(t *testing.T) {
	t.Parallel()
	for _, format := range []string{FormatTable, FormatJSON, FormatYAML} {
		if got, _ := writeList(t, format, 3, io.ErrClosedPipe); got != "" {
			t.Errorf("%s: a short list wrote %q", format, got)
		}
		got, _ := writeList(t, format, heldItems+1, io.ErrClosedPipe)
		if !strings.Contains(got, "\n@ incomplete") || format != FormatTable && yaml.Unmarshal([]byte(got), new(any)) == nil {
			t.Errorf("%s: the output ends with %q", format, got[len(got)-80:])
		}
	}
}
