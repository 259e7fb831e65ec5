package cli

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestRelease_RedisRestoredFromBackup restores Redis's data directory while two pods keep running.
func TestRelease_RedisRestoredFromBackup(t *testing.T) {
	t.Parallel()
	for _, by := range []string{"command", "new pod"} {
		t.Run(by, func(t *testing.T) {
			t.Parallel()
			bin := binary(t)
			server := proctest.StartRedis(t, "--appendonly", "yes", "--appendfsync", "always")
			url, queues := server.URL(""), []string{"a", "b"}
			belfry := func(want, args string) string {
				t.Helper()
				return awaitOutput(t, want, bin, strings.Fields("--backend "+url+" "+args))
			}
			for _, q := range queues {
				belfry(q, "job add "+q+" --schedule manual --queue "+q+" -- echo handler-ran")
			}
			backup := t.TempDir()
			replaceDir(t, backup, server.Dir)
			for _, q := range queues {
				proctest.StartPod(t, bin, q, "--backend", url, "--queues", q)
				belfry("handler-ran", "job run --follow --for 30s "+q)
			}
			server.Kill()
			replaceDir(t, server.Dir, backup)
			server.Start()

			if by == "command" {
				if out := belfry("severe: rollback", "doctor"); !strings.Contains(out, "belfry adopt") {
					t.Errorf("doctor suggests no remedy:\n%s", out)
				}
				if out := belfry("new epoch", "adopt"); !strings.Contains(out, "backfills and downstream runs") {
					t.Errorf("adopt does not warn of repeated work:\n%s", out)
				}
			} else {
				proctest.StartPod(t, bin, "new", "--backend", url, "--on-rollback", "adopt")
			}
			for _, q := range queues {
				belfry("handler-ran", "job run --follow --for 30s "+q)
			}
			belfry("nothing severe", "doctor")
		})
	}
}

// awaitOutput repeats a command until its output contains want. It ignores the exit code.
func awaitOutput(t *testing.T, want, bin string, args []string) string {
	t.Helper()
	var out []byte
	waitfor.Success(t, fmt.Sprintf("%v prints %q", args, want), spaced(func() (err error) {
		out, err = exec.CommandContext(t.Context(), bin, args...).CombinedOutput()
		if strings.Contains(string(out), want) {
			return nil
		}
		return errors.Join(err, fmt.Errorf("the output is\n%s", out))
	}))
	return string(out)
}

func replaceDir(t *testing.T, dir, from string) {
	t.Helper()
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(dir, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
}
