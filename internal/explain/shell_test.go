package explain

import (
	"os/exec"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

func TestShellsReadQuotedWordsBack(t *testing.T) {
	t.Parallel()
	words := []string{"", "plain", "a b", "auth0|123", "=sh", "=", "a=b", "#a", "$HOME", "%1", "a&b", "!x", "?", "*", "it's", "(a)", "~", "mail~1", "é"}
	line, want := `printf '<%s>'`, ""
	for _, w := range words {
		line, want = line+" "+ShellQuote(w), want+"<"+w+">"
	}
	for _, shell := range []string{"sh", "bash", "zsh", "fish"} {
		t.Run(shell, func(t *testing.T) {
			t.Parallel()
			if _, err := exec.LookPath(shell); err != nil {
				proctest.Missing(t, "shells", err.Error())
			}
			if got, err := exec.CommandContext(t.Context(), shell, "-c", line).Output(); err != nil || string(got) != want {
				t.Errorf("got %s, %v, want %s", got, err, want)
			}
		})
	}
}
