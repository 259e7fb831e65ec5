package notify

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"
)

// TestDocumentedReceivers checks that the example configurations in the docs are valid, and that
// they produce valid JSON for messages with special characters.
func TestDocumentedReceivers(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../docs/guides/notifications.md")
	if err != nil {
		t.Fatal(err)
	}
	secret := t.TempDir() + "/smtp"
	if err := os.WriteFile(secret, []byte("bell\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	known := func(string) (string, bool) { return "https://example.com/hook", true }
	seen := 0
	for _, part := range strings.Split(string(text), "```yaml\n")[1:] {
		file, _, _ := strings.Cut(part, "```")
		c, err := Parse([]byte(strings.ReplaceAll(file, "/run/secrets/smtp", secret)), known)
		if err != nil {
			t.Errorf("%v in\n%s", err, file)
			continue
		}
		if warnings := c.Warnings(); warnings != nil {
			t.Errorf("%q in\n%s", warnings, file)
		}
		m := messageOf([]Notice{{Job: `a "b"`, Kind: Failing, Problem: "<c>\\\u2028", Since: time.Now()}}, 0)
		for i := range c.Receivers {
			seen++
			if body, err := c.Receivers[i].payload(m); err != nil || c.Receivers[i].Type != typeNtfy && !json.Valid(body) {
				t.Errorf("receiver %s produces invalid JSON: %v\n%s", c.Receivers[i].Name, err, body)
			}
		}
	}
	if seen < 6 {
		t.Errorf("only %d receivers were found", seen)
	}
}
