package secretref

import (
	"bytes"
	"strings"
	"testing"
)

// expand replaces SECRETS with the declaration of the secret "t".
func expand(payload string) []byte {
	return []byte(strings.ReplaceAll(payload, "SECRETS", `"secrets":{"t":"env:T"}`))
}

func TestPayloadsThatMeanTheSameInEveryRelease(t *testing.T) {
	t.Parallel()
	for _, c := range [][2]string{
		{"exec", `{"env":{"KEY":"${t}","B":"${other}"},"stdin":"$t {t}",SECRETS}`},
		{"exec", `{"stdin":"${t}"}`},
		{"exec", `{"stdin":"${t}",SECRETS,"secrets_in":["stdin"]}`},
		{"http", `{"url":"http://a/${t}",SECRETS}`},
		{"http", `{"headers":{"A":"Bearer ${t}"},"body":"\u0024{t}",SECRETS}`},
		{"http", `{"body":{"literal_body":1}}`},
		{"http", `not JSON`},
		{"mine", `{"body":"${t}","literal_body":"",SECRETS}`},
	} {
		if got, changed := Upgrade(c[0], expand(c[1])); changed || Check(c[0], expand(c[1])) != nil {
			t.Errorf("%s: upgraded to %s, with the problem %v", c[1], got, Check(c[0], expand(c[1])))
		}
	}
}

func TestOldPayloadsAreRejectedAsInputAndUpgradedWhenStored(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ handler, old, want string }{
		{"exec", `{"stdin":"${t}",SECRETS}`, `{"stdin":"${t}",SECRETS,"secrets_in":["stdin"]}`},
		{"exec", `{"env":{"A":"a${t}"},SECRETS} `, `{"env":{"A":"a${t}"},SECRETS,"secrets_in":["env.A"]} `},
		{"exec", `{"env":{"B":"${t}","A":"\u0024{t}"},SECRETS}`, `{"env":{"B":"${t}","A":"\u0024{t}"},SECRETS,"secrets_in":["env.A","env.B"]}`},
		{"exec", `{"Literal_Stdin":"${t}","stdin":""}`, `{"stdin":"${t}"}`},
		{"exec", `{"literal_stdin":"","stdin":"${t}",SECRETS}`, `{"stdin":"${t}",SECRETS,"secrets_in":["stdin"]}`},
		{"exec", `{"literal_stdin":"${t}","env":{"A":"${t}"},SECRETS}`, `{"stdin":"${t}","env":{"A":"${t}"},SECRETS,"secrets_in":["env.A"]}`},
		{"exec", `{"literal_stdin":"${t}",SECRETS}`, `{"stdin":"${t}",SECRETS,"secrets_in":[]}`},
		{"http", `{"url":"${t}","BODY":{"a":"${t}"},SECRETS}`, `{"url":"${t}","BODY":{"a":"${t}"},SECRETS,"secrets_in":["body","url"]}`},
		{"http", `{"url":"${t}?q=${t}",SECRETS}`, `{"url":"${t}?q=${t}",SECRETS,"secrets_in":["url"]}`},
		{"http", `{"body":null,"literal_body":{"b": 1.0, "a":"<"}}`, `{"body":{"b": 1.0, "a":"<"}}`},
		{"http", `{"literal_body":["${t}"],"headers":{"A":"${t}"},SECRETS}`, `{"body":["${t}"],"headers":{"A":"${t}"},SECRETS,"secrets_in":["headers.A"]}`},
	} {
		if Check(c.handler, expand(c.old)) == nil {
			t.Errorf("%s was accepted", c.old)
		}
		got, _ := Upgrade(c.handler, expand(c.old))
		if !bytes.Equal(got, expand(c.want)) {
			t.Errorf("%s became %s, want %s", c.old, got, c.want)
		}
		if _, changed := Upgrade(c.handler, got); changed || Check(c.handler, got) != nil {
			t.Errorf("%s is not current", got)
		}
	}
}

func TestInvalidOldPayloadStaysInvalid(t *testing.T) {
	t.Parallel()
	if got, changed := Upgrade("http", []byte(`{"body":"a","literal_body":"b"}`)); changed {
		t.Errorf("got %s", got)
	}
}
