package notify

import (
	"slices"
	"strings"
	"testing"
)

func TestSecretsInTheBodyOfAHandler(t *testing.T) {
	t.Parallel()
	const key = `"env": {"KEY": "${key}"}, "secrets": {"key": "env:KEY"}`
	for body, want := range map[string]string{
		`{"argv": ["page", "${env:KEY}"]}`:                                  "which viewers can read",
		`{"literal_stdin": {{json .Text}}}`:                                 "rename it to stdin",
		`{"stdin": {{json .Text}}, ` + key + `}`:                            "secrets_in",
		`{"stdin": {{json .Text}}, "secrets_in": ["env.KEY"], ` + key + `}`: "",
		`{"argv": ["page", {{json .Text}}], ` + key + `}`:                   "",
	} {
		_, err := Parse([]byte(`receivers: [{handler: exec, body: '`+body+`'}]`), func(string) (string, bool) { return "hunter2", true })
		if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2")) {
			t.Errorf("%s: got %v, want %q", body, err, want)
		}
	}
}

func TestVariablesOfAnInvalidFile(t *testing.T) {
	t.Parallel()
	if got := Variables([]byte(`receivers: [{urll: "${env:A}/${file:/b}/${env:C}"`)); !slices.Equal(got, []string{"A", "C"}) {
		t.Errorf("got %q", got)
	}
}
