package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// jobsThatTouch returns a job file. Each job creates a file in dir that is named after the job.
func jobsThatTouch(dir string, ids ...string) string {
	var b strings.Builder
	b.WriteString("name: app\njobs:\n")
	for _, id := range ids {
		fmt.Fprintf(&b, "  - {id: %s, handler: exec, schedule: every 1s, payload: {argv: [touch, %q]}}\n", id, filepath.Join(dir, id))
	}
	return b.String()
}

// updateConfigMap updates jobs.yaml in a volume as the kubelet does, and returns the file's path.
func updateConfigMap(t *testing.T, volume, text string) string {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	file, data := filepath.Join(volume, "jobs.yaml"), filepath.Join(volume, "..data")
	old, _ := os.Readlink(data)                   // empty for a new volume
	dir, err := os.MkdirTemp(volume, "..version") //nolint:usetesting // the directory must be in the volume
	must(err)
	must(os.WriteFile(filepath.Join(dir, "jobs.yaml"), []byte(text), 0o600))
	must(os.Symlink(filepath.Base(dir), data+"_tmp"))
	must(os.Rename(data+"_tmp", data))
	if old == "" {
		must(os.Symlink("..data/jobs.yaml", file))
	} else {
		must(os.RemoveAll(filepath.Join(volume, old)))
	}
	return file
}

func TestPodReloadsConfigMap(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("needs symbolic links and the touch program")
	}
	t.Parallel()
	url, marks := proctest.StartRedis(t).URL(patientRedis), t.TempDir()
	start := func(name, file string) *proctest.Pod {
		return proctest.StartPod(t, binary(t), name, "--backend", url, "--jobs-file", file, "--reload", "--prune", "--drain", "0")
	}
	// runs waits until exactly the given jobs are stored and each of them has run again.
	runs := func(ids ...string) {
		t.Helper()
		for _, id := range ids {
			_ = os.Remove(filepath.Join(marks, id)) // the job may not have run yet
		}
		waitfor.Condition(t, fmt.Sprint(ids, " run"), func() bool {
			for _, id := range ids {
				if _, err := os.Stat(filepath.Join(marks, id)); err != nil {
					return false
				}
			}
			return strings.Count(mustRun(t, url, "job", "export"), "id: ") == len(ids)
		})
	}
	v1, v2 := jobsThatTouch(marks, "both", "old"), jobsThatTouch(marks, "both", "new")
	volume, lagging := t.TempDir(), t.TempDir()
	file, laggingFile := updateConfigMap(t, volume, v1), updateConfigMap(t, lagging, v1)
	first, second := start("first", file), start("second", laggingFile)
	awaitLog(t, first, "jobs imported")
	awaitLog(t, second, "jobs imported")

	updateConfigMap(t, volume, v2)
	awaitLog(t, first, "deleted jobs that were removed")
	second.End(syscall.SIGKILL)
	second = start("second", laggingFile)
	awaitLog(t, second, "the jobs file is not in effect")
	runs("both", "new")

	refused := map[string]string{
		"name: app\njobs: []\n":                "no jobs",
		v1[:len(v1)-20]:                        "jobs.yaml:",
		strings.ReplaceAll(v1, "argv", "args"): "2 rejected jobs",
	}
	for text, problem := range refused {
		before := len(first.Output())
		updateConfigMap(t, volume, text)
		waitfor.Condition(t, "the pod refuses the file", func() bool { return strings.Contains(first.Output()[before:], "the previous jobs stay in effect") })
		if log := first.Output()[before:]; !strings.Contains(log, problem) {
			t.Errorf("the log does not contain %q:\n%s", problem, log)
		}
	}
	runs("both", "new")

	updateConfigMap(t, volume, v1) // a revert
	runs("both", "old")

	if err := os.WriteFile(file, []byte(jobsThatTouch(marks, "both")), 0o600); err != nil { // half of v1, written in place
		t.Fatal(err)
	}
	awaitLog(t, first, "written in place may be incomplete")
	runs("both", "old")
}
