package compat_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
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

// testStoredSecrets returns a check that the stored jobs and waiting tasks of a release get their
// secrets in the same places as with that release.
func testStoredSecrets(commit string) check {
	return func(t *testing.T, released, current string) {
		x := newScenario(t, redisStore(t))
		write(t, filepath.Join(x.dir, "checker"), inputChecker)
		write(t, filepath.Join(x.dir, "pw"), "correct-horse")
		payloads, want := map[string]string{"secret": secretPayload}, map[string]int{}
		if since(commit, proctest.FifthRelease) {
			payloads["literal"] = literalPayload
		}
		for id, payload := range payloads {
			fill := strings.NewReplacer("ID", id, "PAYLOAD", payload)
			x.do(released, fill.Replace("job add ID --schedule manual --handler exec --payload PAYLOAD\njob run ID"))
			want[id] = 1
			if since(commit, proctest.ThirdRelease) {
				x.do(released, fill.Replace("task enqueue exec --id ID --payload PAYLOAD"))
				want["exec~"+id] = 1
			}
		}
		startServing(t, current, x.s, "new", "--secret-allow", "file:"+filepath.Join(x.dir, "pw"))
		x.expect(want)
	}
}
