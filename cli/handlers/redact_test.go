package handlers

import (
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
	if got := redactInParts(t, "hun"+colors+"ter2", 1000); got != "***"+colors+"ter2" {
		t.Errorf("at the limit, the output shows %q", termtext.Plain(got))
	}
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
