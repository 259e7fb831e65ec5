package fastjson

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

func TestIndentMatchesPackageJSON(t *testing.T) {
	for _, text := range []string{
		`1`, `"a,b"`, `[]`, `{ }`, `[[],{},[1],[[2,3]]]`, ` { "a\"[" : [ "\\" , {"b":null} ], "c":{"d":"}: "}}`,
		strings.Repeat("[", MaxIndented) + "1,2" + strings.Repeat("]", MaxIndented),
	} {
		var want bytes.Buffer
		if err := json.Indent(&want, []byte(text), "", "  "); err != nil {
			t.Fatal(err)
		}
		if got := Indent([]byte(text)); !bytes.Equal(got, want.Bytes()) {
			t.Errorf("got %s, want %s", got, &want)
		}
	}
}
