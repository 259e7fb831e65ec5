package explain

import (
	"testing"

	"github.com/belfry-io/belfry/core"
)

// TestCauseIsVisibleText checks the text that notifications and alerts show for a failure.
func TestCauseIsVisibleText(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]core.Outcome{
		"exit 1: disk full": {Error: "exit 1", Output: "50%\r\x1b[K\x1b[31mdisk full\n\x1b[0m\n"},
		"exit 2: cut":       {Error: "exit 2", Output: "8;5;208mcut\x1b[0m", Wrote: 20_000},
		"ERROR: once":       {Error: "\x1b[31mERROR\x1b[0m: once", Output: "\x1b[31mERROR\x1b[0m: once\n"},
		"failed":            {Error: "10%\r20%\rfailed"},
	} {
		if got := CauseOf(&o); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
