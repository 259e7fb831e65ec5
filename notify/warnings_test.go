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

	c, err := Parse([]byte(`receivers: [{handler: page}, {name: b, handler: page}]`), nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := New(nil, nil, c); err != nil {
		t.Fatal(err)
	}
	if got := logged.String(); strings.Count(got, "has no name") != 1 {
		t.Errorf("got the log %q, want one warning", got)
	}

	logged.Reset()
	var own strings.Builder
	c.Logger = slog.New(slog.NewTextHandler(&own, nil))
	if _, err := New(nil, nil, c); err != nil {
		t.Fatal(err)
	}
	if logged.Len() > 0 || strings.Count(own.String(), "has no name") != 1 {
		t.Errorf("the default logger got %q and Config.Logger got %q, want one warning in the latter", logged.String(), own.String())
	}
}
