package cmdutil

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPayloadSources(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "p.json")
	if err := os.WriteFile(file, []byte("{\n \"a\": 1\n}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		`{"a": [1, 2]}`: `{"a":[1,2]}`,
		`"text"`:        `"text"`,
		"@" + file:      `{"a":1}`,
		"-":             `{"in":true}`,
	} {
		env := &Env{Stdin: strings.NewReader(` {"in": true}`)}
		got, err := env.ReadPayload(text)
		if err != nil || string(got.Bytes()) != want {
			t.Errorf("%s: got %s, %v, want %s", text, got.Bytes(), err, want)
		}
	}
	env := &Env{Stdin: bytes.NewReader(make([]byte, maxPayloadFile+1))}
	for text, want := range map[string]string{
		"hello":       "--payload: invalid JSON",
		"{}{}":        "--payload: invalid JSON",
		"@/no/such":   "--payload: open /no/such",
		"-":           "larger than 1 MiB",
		"":            "--payload: invalid JSON",
		`{"a": 1,}`:   "--payload: invalid JSON",
		"@":           "--payload: the file name after \"@\" is missing",
		"{\"a\":NaN}": "--payload: invalid JSON",
	} {
		if _, err := env.ReadPayload(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
