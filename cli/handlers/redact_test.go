package handlers

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/termtext"
)

// redactInParts masks the secret "hunter2" in output that is written size bytes at a time.
func redactInParts(t *testing.T, output string, size int) string {
	t.Helper()
	var masked strings.Builder
	r := newRedactor(&masked, []string{"hunter2"})
	for part := range slices.Chunk([]byte(output), size) {
		if _, err := r.Write(part); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	return masked.String()
}

func splitSecrets() map[string]string {
	const unchanged = "\x1b[1mhunt\x1b[0mer\r\x1b[Kh\x1b[\xff\nter2 hun\x1b[0m"
	return map[string]string{
		"a hun\x1b[01;31m\x1b[Kter\x1b[m\x1b[K2 b": "a ***\x1b[01;31m\x1b[K\x1b[m\x1b[K b", // grep --color
		"h\x1b(Bun\x1b]0;title\ater\x0f\x002":      "***\x1b(B\x1b]0;title\a\x0f\x00",
		"hun\x1b]8;;x?hunter2\x1b\\ter2":           "***\x1b]8;;x?***\x1b\\",
		"\x1b[hunter2":                             "\x1b[***",
		"hunX\bter2\n":                             "hunX\bter2\r\x1b[2K***\n",
		"...ter2 ok\rhun":                          "...ter2 ok\rhun\r\x1b[2K*** ok",
		"...ter2\n\x1b[Ahun\x1b[Bx":                "...ter2\n\x1b[Ahun\r\x1b[2K***\x1b[Bx",
		"hun\nx\n\x1b[2F\x1b[3Cter2\n":             "hun\nx\n\x1b[2F\x1b[3Cter2\r\x1b[2K***\n",
		"hun\n...\x1b7\x1bMter2\x1b8":              "hun\n...\x1b7\x1bMter2\r\x1b[2K***\x1b8",
		unchanged:                                  unchanged,
	}
}

func TestRedactorMasksSplitSecrets(t *testing.T) {
	t.Parallel()
	for output, want := range splitSecrets() {
		for size := 1; size <= len(output); size++ {
			if got := redactInParts(t, output, size); got != want {
				t.Errorf("%q in writes of %d bytes became %q, want %q", output, size, got, want)
			}
		}
	}
}

func TestRedactorHoldsLimitedOutput(t *testing.T) {
	t.Parallel()
	colors := strings.Repeat("\x1b[0m", maxHeld/4)
	if got := redactInParts(t, "hun"+colors[4:]+"gry", 1000); got != "hun"+colors[4:]+"gry" {
		t.Errorf("below the limit, the output shows %q", termtext.Plain(got))
	}
	for output, want := range map[string]string{
		"hunt" + colors + "er2": "***" + colors + "er2",
		"hun" + colors + "gry":  "hun" + colors + "gry",
		"hun" + colors + "ter2": "hun" + colors + "ter2\r\x1b[2K***",
	} {
		if got := redactInParts(t, output, 1000); got != want {
			t.Errorf("at the limit, the output shows %q, want %q", termtext.Plain(got), termtext.Plain(want))
		}
	}
}

// TestRedactorMasksBeforeARowWraps moves a rewritten secret across the end of a row.
func TestRedactorMasksBeforeARowWraps(t *testing.T) {
	t.Parallel()
	dots := func(n int) string { return strings.Repeat(".", n) }
	for _, filler := range []string{".", "é", "\xc3"} {
		after := strings.Repeat(filler, termtext.Width)
		for _, before := range []int{0, termtext.Width - 8, termtext.Width - 7, termtext.Width - 6, termtext.Width - 4, termtext.Width - 3} {
			output := dots(before) + "hunX\bter2" + after + "\n"
			got := termtext.Plain(redactInParts(t, output, len(output)))
			if strings.Contains(got, "er2") || !strings.Contains(got, redacted) {
				t.Errorf("after %d characters and before %q, the output shows %.20q", before, filler, got[before:])
			}
		}
	}
}

// TestRedactorMasksAssembledSecrets writes the pieces of a secret between random cursor movements.
func TestRedactorMasksAssembledSecrets(t *testing.T) {
	t.Parallel()
	pieces := []string{
		"hun", "hun", "ter2", "...ter2", "...", "\n", "\n", "\r", "\x1b[A", "\x1b[2A", "\x1b[B", "\x1b[E", "\x1b[F", "\x1bM",
		"\x1b[3C", "\x1b[4G", "\x1b7", "\x1b8", "\x1b[u", "\x1b[J", "\x1b[2K", "\x1b[1m",
	}
	random := rand.New(rand.NewPCG(1, 1))
	outputs := []string{
		"...ter2" + strings.Repeat("\n", termtext.Height) + "\x1b[999Ahun\x1b[999B\n",
		strings.Repeat(".", termtext.Width-3) + "hunX\n\x1b[A\x1b[2Kter2\x1b[B",
	}
	for range 3000 {
		var output strings.Builder
		for range 30 {
			output.WriteString(pieces[random.IntN(len(pieces))])
		}
		outputs = append(outputs, output.String())
	}
	for _, output := range outputs {
		for _, size := range []int{1, 5, len(output)} {
			if got := redactInParts(t, output, size); strings.Contains(termtext.Plain(got), "hunter2") {
				t.Fatalf("in writes of %d bytes, the secret is visible in %.300q", size, got)
			}
		}
	}
}

// FuzzRedactorKeepsOtherOutput checks that output without a secret passes byte for byte, even if
// more hidden bytes interrupt it than a redactor holds.
func FuzzRedactorKeepsOtherOutput(f *testing.F) {
	f.Add("h", "", uint16(20_000), uint8(0))
	f.Add("hun", "ter", uint16(maxHeld), uint8(200))
	f.Add("hunter", "3", uint16(100), uint8(9))
	f.Add("\x1b[1mhu\xff\rh", "\b\x1b]ner", uint16(maxHeld+1), uint8(9))
	f.Fuzz(func(t *testing.T, before, after string, zeros uint16, size uint8) {
		output := before + strings.Repeat("\x00", int(zeros)) + after
		needed := "hunter2"
		if len(output) > maxHeld {
			needed = "hunt" // the shortest substantial prefix
		}
		if couldShow(output, needed) {
			return
		}
		if got := redactInParts(t, output, 64+int(size)*100); got != output {
			t.Errorf("%q, %d zeros and %q became %.40q", before, zeros, after, got)
		}
	})
}

// couldShow reports whether output may show text. If output can move the cursor, any order of the
// characters counts.
func couldShow(output, text string) bool {
	if strings.ContainsAny(output, "\r\b\x1b") {
		return !strings.ContainsFunc(text, func(c rune) bool { return !strings.ContainsRune(output, c) })
	}
	return strings.Contains(string(slices.DeleteFunc([]byte(output), isSilent)), text)
}

func FuzzRedactor(f *testing.F) {
	for output := range splitSecrets() {
		f.Add(output, uint8(3))
	}
	f.Fuzz(func(t *testing.T, output string, size uint8) {
		got := redactInParts(t, output, int(size)+1)
		if strings.Contains(got, "hunter2") || strings.Contains(termtext.Plain(got), "hunter2") {
			t.Errorf("the secret is visible in %q", got)
		}
	})
}
