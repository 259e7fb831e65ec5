package cli

import (
	"strings"
	"testing"

	"github.com/belfry-io/belfry/cli/internal/cmdline"
)

// TestRemedyCommandsAreValid checks that the actions of remedies use only existing commands and flags.
// TestActions in package health keeps the file complete.
func TestRemedyCommandsAreValid(t *testing.T) {
	t.Parallel()
	commands := 0
	for line := range strings.Lines(readAll(t, "../internal/health/testdata/actions.txt")) {
		_, command, found := strings.Cut(strings.TrimSpace(line), "belfry ")
		if !found {
			continue
		}
		commands++

		// The user chooses the duration and the rate.
		command = strings.Replace(strings.TrimSuffix(command, " shows"), "DURATION", "1h", 1)
		if strings.HasSuffix(command, " --rate") {
			command += " 10/1m"
		}
		if _, err := cmdline.Normalize(commandsForTest(), words(command)); err != nil {
			t.Errorf("belfry %s: %v", command, err)
		}
	}
	if commands < 30 {
		t.Errorf("only %d commands were found", commands)
	}
}
