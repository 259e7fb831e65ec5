package cmdutil

import (
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/base/timetext"
)

func TestParseTime(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 2, 3, 4, 5, 678_901_234, time.UTC)
	for text, want := range map[string]string{
		"":                             "0001-01-01T00:00:00Z",
		"2026-01-02T03:04:05Z":         "2026-01-02T03:04:05Z",
		"2026-01-02T03:04:05.25+09:00": "2026-01-01T18:04:05.25Z",
		"+90m":                         "2026-01-02T04:34:05.678Z",
		"+1h30m":                       "2026-01-02T04:34:05.678Z",
		"-4s":                          "2026-01-02T03:04:01.678Z",
	} {
		got, err := ParseTime("at", text, now)
		if err != nil || got.Format(time.RFC3339Nano) != want {
			t.Errorf("%q: got %v, %v, want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"now", "+x", "2026-01-02", "90m", "+", "-", "-x"} {
		if _, err := ParseTime("at", text, now); err == nil || !strings.Contains(err.Error(), "--at") {
			t.Errorf("%q: got %v, want an error that names the flag", text, err)
		}
	}
}

func TestParseLabels(t *testing.T) {
	t.Parallel()
	got, err := ParseLabels([]string{"a=b", "c=d=e", "f=", "g=h,i"})
	if err != nil || len(got) != 4 || got["a"] != "b" || got["c"] != "d=e" || got["f"] != "" || got["g"] != "h,i" {
		t.Errorf("got %v, %v", got, err)
	}
	for _, pair := range []string{"a", "=b", ""} {
		if _, err := ParseLabels([]string{pair}); err == nil {
			t.Errorf("%q was accepted as a label", pair)
		}
	}
}

func TestShortDuration(t *testing.T) {
	t.Parallel()
	for d, want := range map[time.Duration]string{
		time.Minute: "1m", 90 * time.Second: "1m30s", time.Hour: "1h", 10 * time.Second: "10s", 24 * time.Hour: "24h", 61 * time.Minute: "1h1m",
	} {
		if got := timetext.Short(d); got != want {
			t.Errorf("%v: got %s, want %s", d, got, want)
		}
	}
}
