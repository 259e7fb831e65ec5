package archive

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// linesOfObjects stores each part as an object and queries the log. The objects from corrupt[0] up to
// corrupt[1] are corrupt, so a query fails if it reads them.
func linesOfObjects(t *testing.T, parts []string, corrupt [2]int, q LinesQuery) []Line {
	t.Helper()
	a := must(Open(t.TempDir(), nil))
	q.LogQuery = LogQuery{Job: "slow", Fire: time.Now()}
	folder := filepath.Join(a.url, idOfRun(q.Job, q.Fire).folder())
	check(t, os.MkdirAll(folder, 0o700))
	c := chunk{attempt: 1}
	for i, part := range parts {
		c = chunk{attempt: 1, offset: c.end(), size: int64(len(part)), line: c.line + c.lines, lines: int64(strings.Count(part, "\n"))}
		if !strings.HasSuffix(part, "\n") {
			c.flags = flagMidLine
		}
		data := a.encoder().EncodeAll([]byte(part), nil)
		if corrupt[0] <= i && i < corrupt[1] {
			data = []byte("corrupt")
		}
		check(t, os.WriteFile(filepath.Join(folder, c.name()), data, 0o600))
	}
	return must(a.Lines(t.Context(), q)).Lines
}

func TestOnlyTheEndsOfAnOversizedLineAreRead(t *testing.T) {
	t.Parallel()
	bar := func(n int) (parts []string) {
		for i := range n {
			parts = append(parts, fmt.Sprintf("\r%03d", i+1))
		}
		return parts
	}
	dots := func(n int) string { return strings.Repeat(".", n) }
	for name, c := range map[string]struct {
		parts   []string
		corrupt [2]int
		query   LinesQuery
		want    []Line
	}{
		"at the limit":   {parts: bar(256), want: []Line{{1, "256", false}}},
		"past the limit": {parts: bar(257), corrupt: [2]int{16, 241}, want: []Line{{1, "257", true}}},
		"between lines": {
			parts: slices.Concat([]string{"a\n"}, bar(257), []string{" ok\nb\n"}), corrupt: [2]int{17, 242},
			want: []Line{{1, "a", false}, {2, "257 ok", true}, {3, "b", false}},
		},
		"no carriage return": {
			parts: append(strings.Split(dots(257), ""), "ERROR\n"), corrupt: [2]int{16, 241},
			want: []Line{{1, dots(16) + " [...] " + dots(16) + "ERROR", true}},
		},
		"many bytes": {
			parts: append(slices.Repeat([]string{dots(chunkSize)}, 8), "."), corrupt: [2]int{1, 8},
			want: []Line{{1, dots(maxLine), true}},
		},
		"search": {
			parts: slices.Insert(strings.Split(dots(257), ""), 100, "x"), query: LinesQuery{Search: "x"},
			want: []Line{{1, dots(100) + "x" + dots(157), false}},
		},
		"beyond the end": {parts: bar(3), corrupt: [2]int{0, 3}, query: LinesQuery{From: 1<<31 - 1}},
	} {
		if got := linesOfObjects(t, c.parts, c.corrupt, c.query); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %.80v, want %.80v", name, got, c.want)
		}
	}
}
