package jobcmd

import (
	"errors"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
)

func TestFullLogReachesAPipeUnchanged(t *testing.T) {
	t.Parallel()
	const log = "\x1b[31m10%\r\xff\x00\x1b]0;title"
	var out strings.Builder
	env := &cmdutil.Env{Stdout: &out, LookupEnv: func(string) (string, bool) { return "", false }}
	broken := errors.New("the archive is unreachable")
	err := writeLog(env, func(yield func([]byte, error) bool) {
		if yield([]byte(log), nil) {
			yield(nil, broken)
		}
	})
	if out.String() != log || !errors.Is(err, broken) {
		t.Errorf("got %q, %v", out.String(), err)
	}
}
