package notify

import (
	"log"
	"log/slog"
	"strings"
	"testing"
)

// The test is not parallel, because it redirects the default logger.
func TestNewLogsTheWarnings(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)

	c, err := Parse([]byte(`receivers: [{handler: page, body: "${env:KEY}"}]`), func(string) (string, bool) { return "hunter2", true })
	if err != nil {
		t.Fatal(err)
	}
	if _, err := New(nil, nil, c); err != nil {
		t.Fatal(err)
	}
	if got := logged.String(); strings.Count(got, "viewers can read") != 1 || strings.Contains(got, "hunter2") {
		t.Errorf("got the log %q, want one warning without the secret", got)
	}

	logged.Reset()
	var own strings.Builder
	c.Logger = slog.New(slog.NewTextHandler(&own, nil))
	if _, err := New(nil, nil, c); err != nil {
		t.Fatal(err)
	}
	if logged.Len() > 0 || strings.Count(own.String(), "viewers can read") != 1 {
		t.Errorf("the default logger got %q and Config.Logger got %q, want one warning in the latter", logged.String(), own.String())
	}
}
