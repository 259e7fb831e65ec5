package termtext

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// A model is a terminal that keeps every line and parses nothing.
type model struct {
	lines          [][]rune
	top, y, x      int
	savedY, savedX int
}

func (m *model) write(text string) {
	for _, c := range text {
		if c == '\n' {
			m.y, m.x, m.savedX = m.y+1, 0, 0
			if m.y == len(m.lines) {
				m.lines = append(m.lines, nil)
			}
			m.top = max(m.top, m.y-Height)
			continue
		}
		if m.x >= narrow {
			m.top = m.y
		}
		for len(m.lines[m.y]) <= m.x {
			m.lines[m.y] = append(m.lines[m.y], ' ')
		}
		m.lines[m.y][m.x] = c
		m.x++
	}
}

func (m *model) toLine(y int) {
	if y = min(max(y, m.top), len(m.lines)-1); y != m.y {
		m.y, m.x = y, min(m.x, maxJump)
	}
}

func (m *model) toColumn(x int) { m.x = min(x, max(m.x, maxJump)) }

func (m *model) truncate() { m.lines[m.y] = m.lines[m.y][:min(m.x, len(m.lines[m.y]))] }

// step applies a random operation and returns its output.
func (m *model) step(random *rand.Rand) string {
	n := []int{1, 1, 1, 2, 2, 3, 7, Height, Height + 1}[random.IntN(9)]
	sequence := func(final string) string { return fmt.Sprint("\x1b[", n, final) }
	text := []string{"\n", "a\n", "bé", "12345", strings.Repeat("c\n", n), strings.Repeat("wx", n)}[random.IntN(6)]
	operations := map[string]func(){
		sequence("A"): func() { m.toLine(m.y - n) },
		sequence("B"): func() { m.toLine(m.y + n) },
		sequence("C"): func() { m.toColumn(m.x + n) },
		sequence("D"): func() { m.x = max(0, m.x-n) },
		sequence("F"): func() { m.toLine(m.y - n); m.x = 0 },
		sequence("G"): func() { m.toColumn(n - 1) },
		"\r":          func() { m.x = 0 },
		"\x1b[K":      m.truncate,
		"\x1b[2K":     func() { m.x = 0; m.truncate() },
		"\x1b[J":      func() { m.truncate(); clear(m.lines[m.y+1:]) },
		"\x1b7":       func() { m.savedY, m.savedX = m.y, m.x },
		"\x1b8": func() {
			if m.savedY >= m.top {
				m.toLine(m.savedY)
				m.toColumn(m.savedX)
			}
		},
	}
	if i := random.IntN(2 * len(operations)); i < len(operations) {
		output := slices.Sorted(maps.Keys(operations))[i]
		operations[output]()
		return output
	}
	m.write(text)
	return text
}

func TestRendererMatchesAModel(t *testing.T) {
	t.Parallel()
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		m := model{lines: make([][]rune, 1), savedY: -1}
		var output []byte
		for range 150 {
			output = append(output, m.step(random)...)
		}
		var got []string
		r, tracker := NewRenderer(func(row Line, _ bool) { got = append(got, row.Text()) }), NewTracker()
		for part := range slices.Chunk(output, 1<<random.IntN(12)) {
			r.Feed(part)
			tracker.Feed(part)
			if r.Position() != tracker.Position() || r.TakeReach() != tracker.TakeReach() {
				t.Fatalf("seed %d: the renderer is at %v, and the tracker at %v", seed, r.Position(), tracker.Position())
			}
		}
		r.Flush()
		ended, open := tracker.Lines()
		if !open {
			got = append(got, "")
		}
		if int(ended)+1 != len(got) || !slices.EqualFunc(got, m.lines, func(a string, b []rune) bool { return a == string(b) }) {
			t.Fatalf("seed %d: %q shows %q after %d lines", seed, output, got, ended)
		}
	}
}

func TestLimitsOfTheWindow(t *testing.T) {
	t.Parallel()
	for between, want := range map[string]string{
		strings.Repeat("\n", Height):         "new",
		strings.Repeat("\n", Height+1):       "old",
		"\n" + strings.Repeat("x", narrow):   "new",
		"\n" + strings.Repeat("x", narrow+1): "old",
	} {
		if got := Lines("old" + between + "\x1b[999Fnew")[0].Text(); got != want {
			t.Errorf("with %d bytes between, the first line is %q, want %q", len(between), got, want)
		}
	}
}

func TestWindowIsBounded(t *testing.T) {
	t.Parallel()
	r := NewRenderer(func(Line, bool) {})
	line := func(n int) string { return strings.Repeat("x", n) + "\n" }
	for _, part := range []string{line(narrow), line(4 * narrow), line(4*narrow) + "\n", "\x1b[9999Cx\x1b[A\n\n"} {
		r.Feed([]byte(strings.Repeat(part, 2*Height)))
		cells := 0
		for _, line := range r.Window() {
			cells += cap(line)
		}
		if len(r.window) > Height+1 || cells > 2*(Width+Height*narrow) {
			t.Errorf("%.20q: %d lines with %d cells", part, len(r.window), cells)
		}
	}
}

// TestTailOfARedrawnDisplay cuts the output at every byte of an early frame.
func TestTailOfARedrawnDisplay(t *testing.T) {
	t.Parallel()
	for _, frame := range []string{
		"\x1b[1A\x1b[1A\x1b[1A\x1b[0Ga N\nlonger N\nthe longest N\n",
		"\x1b[3A\x1b[2Ka N\r\x1b[3B\x1b[2A\x1b[2Klonger N\r\x1b[2B\x1b[1A\x1b[2Kthe longest N\r\x1b[1B",
	} {
		output := strings.ReplaceAll(frame, "N", "1") + strings.ReplaceAll(frame, "N", "2")
		for cut := range len(frame) {
			if got := Plain(TrimCut(output[cut:])); got != "a 2\nlonger 2\nthe longest 2" {
				t.Errorf("%q shows %q", output[cut:], got)
			}
		}
	}
}
