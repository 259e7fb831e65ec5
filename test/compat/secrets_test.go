package compat_test

import (
	"path/filepath"
	"strings"
	"testing"
)

// inputChecker runs the scenario's program only if the variable PW has the secret, and the standard
// input has the text that the argument names.
const inputChecker = `case $1 in
secret) want=pw=correct-horse ;;
literal) want='pw=${pw}' ;;
esac
[ "$PW" = correct-horse ] && [ "$(cat)" = "$want" ] && exec sh "$(dirname "$0")/program"
`

// These payloads use the secret in env, and use it or only seem to use it in the standard input.
const (
	secretPayload  = `{"argv":["sh","DIR/checker","secret"],"env":{"PW":"${pw}"},"stdin":"pw=${pw}","secrets":{"pw":"file:DIR/pw"}}`
	literalPayload = `{"argv":["sh","DIR/checker","literal"],"env":{"PW":"${pw}"},"literal_stdin":"pw=${pw}","secrets":{"pw":"file:DIR/pw"}}`
)

// testMixedSecrets checks that an old pod keeps running the payloads that it has stored until an edit
// changes them, and that an edit, an export and a rollback keep their meaning.
func testMixedSecrets(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	write(t, filepath.Join(x.dir, "checker"), inputChecker)
	write(t, filepath.Join(x.dir, "pw"), "correct-horse")
	allowed := "file:" + filepath.Join(x.dir, "pw")
	startServing(t, released, x.s, "old", "--secret-allow", allowed)
	x.do(released, "job add secret --schedule manual --handler exec --payload "+secretPayload)
	x.do(released, "job add literal --schedule manual --handler exec --payload "+literalPayload)

	for _, line := range []string{"task enqueue exec --payload " + secretPayload, "job run secret --payload " + literalPayload} {
		if r := call(t, current, x.dir, x.s.client, strings.ReplaceAll(line, "DIR", x.dir)); r.code == 0 || !strings.Contains(r.errors, "secrets_in") {
			t.Errorf("belfry %s: exit code %d, %s", line, r.code, r.errors)
		}
	}
	write(t, filepath.Join(x.dir, "export.yaml"), must(t, current, x.s, "job export").out)
	x.do(current, "job import DIR/export.yaml\njob run literal\njob run secret")
	x.expect(map[string]int{"secret": 1, "literal": 1})
	for _, line := range []string{"job get secret", "job get literal", "why secret", "doctor", "job update secret --keep 2", "job update literal --keep 3", "doctor"} {
		if r := must(t, current, x.s, line); strings.Contains(r.out+r.errors, "lack the feature") {
			t.Errorf("belfry %s: %s%s", line, r.out, r.errors)
		}
	}
	x.do(current, "job run literal\njob run secret")
	x.expect(map[string]int{"secret": 2, "literal": 2})

	changed := strings.Replace(secretPayload, `"secrets"`, `"dir":"DIR","secrets_in":["env.PW","stdin"],"secrets"`, 1)
	x.do(current, "job update literal --payload "+changed+"\njob run literal\njob run secret")
	x.expect(map[string]int{"secret": 3, "literal": 2})
	if r := must(t, current, x.s, "job get literal"); !strings.Contains(r.out, "lack the feature exec-secrets-in") {
		t.Errorf("a changed payload is not reported as unserved:\n%s", r.out)
	}

	startServing(t, current, x.s, "new", "--secret-allow", allowed)
	x.expect(map[string]int{"secret": 3, "literal": 3})
	x.do(released, "job update secret --keep 3")
	x.do(current, "job rollback secret\njob rollback literal")
	write(t, filepath.Join(x.dir, "export.yaml"), must(t, current, x.s, "job export").out)
	x.do(current, "job import DIR/export.yaml\njob run literal\njob run secret")
	x.expect(map[string]int{"secret": 4, "literal": 4})
}
