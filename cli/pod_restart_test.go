package cli

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

const invalidJobs = "name: app\njobs:\n  - {id: report, schedule: '0 25 * * *', handler: log}\n"

func skipWithoutTouch(t *testing.T) {
	t.Helper()
	proctest.SkipIfShort(t, "starts pods")
	if runtime.GOOS == "windows" {
		t.Skip("needs symbolic links and the touch program")
	}
}

// awaitTouch waits until a job from jobsThatTouch has run again.
func awaitTouch(t *testing.T, dir, id string) {
	t.Helper()
	_ = os.Remove(filepath.Join(dir, id)) // the job may not have run yet
	waitfor.Condition(t, id+" runs", func() bool {
		_, err := os.Stat(filepath.Join(dir, id))
		return err == nil
	})
}

func TestRestartWithInvalidFiles(t *testing.T) {
	skipWithoutTouch(t)
	t.Parallel()
	for _, name := range []string{"raft", "redis"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := "raft://" + proctest.QuietAddr(t) + "?election=100ms&disk_timeout=1h&dir=" + t.TempDir()
			if name == "redis" {
				url = proctest.StartRedis(t).URL(patientRedis)
			}
			restartWithInvalidFiles(t, url)
		})
	}
}

func restartWithInvalidFiles(t *testing.T, url string) {
	t.Helper()
	marks, volume := t.TempDir(), t.TempDir()
	file, missing := updateConfigMap(t, volume, invalidJobs), filepath.Join(volume, "missing")
	for range 2 { // a failed first start must not turn the next one into a restart
		if code, _, errs := run(t, url, "pod", "--jobs-file", file, "--wait", "200ms"); code != ExitUsage || !strings.Contains(errs, "jobs.yaml:3") {
			t.Fatalf("first start: exit code %d\n%s", code, errs)
		}
	}
	start := func(more ...string) *proctest.Pod {
		return proctest.StartPod(t, binary(t), "pod", append(more, "--backend", url, "--jobs-file", file, "--reload", "--prune")...)
	}
	doctorReports := func(text string) bool {
		_, out, _ := run(t, url, "doctor")
		return strings.Contains(out, text)
	}

	updateConfigMap(t, volume, jobsThatTouch(marks, "old"))
	pod := start()
	awaitTouch(t, marks, "old")
	updateConfigMap(t, volume, invalidJobs)
	waitfor.Condition(t, "doctor reports the running pod's file", func() bool { return doctorReports("jobs file") })
	pod.End(syscall.SIGTERM)

	pod = start("--notify-file", missing, "--http", "127.0.0.1:0", "--http-token-file", missing)
	awaitLog(t, pod, "jobs.yaml:3")
	awaitTouch(t, marks, "old")
	for _, text := range []string{"jobs file", "sends no notifications", "serves no HTTP"} {
		waitfor.Condition(t, "doctor reports: "+text, func() bool { return doctorReports(text) })
	}
	if strings.Contains(pod.Output(), "serving the dashboard") {
		t.Error("the pod serves HTTP without its token")
	}

	updateConfigMap(t, volume, jobsThatTouch(marks, "new"))
	awaitLog(t, pod, "deleted jobs that were removed")
	awaitTouch(t, marks, "new")
	waitfor.Condition(t, "doctor no longer reports the file", func() bool { return !doctorReports("jobs file") })
}

// TestStoredJobsSurviveJobFile starts a pod with each kind of job file that cannot be imported.
func TestStoredJobsSurviveJobFile(t *testing.T) {
	skipWithoutTouch(t)
	t.Parallel()
	valid := jobsThatTouch(t.TempDir(), "new")
	for name, text := range map[string]string{
		"missing":          "",
		"empty":            "name: app\njobs: []\n",
		"invalid payload":  strings.ReplaceAll(valid, "argv", "args"),
		"invalid calendar": valid + "calendars: [{name: holidays, days: [2030-02-30]}]\n",
		"unknown calendar": strings.ReplaceAll(valid, "handler:", "days_off: [holidays], handler:"),
		"full store":       valid,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, marks, volume := proctest.StartRedis(t), t.TempDir(), t.TempDir()
			url := server.URL(patientRedis)
			mustRun(t, url, "job", "import", updateConfigMap(t, volume, jobsThatTouch(marks, "old")))
			file := updateConfigMap(t, volume, text)
			switch name {
			case "missing":
				file += ".missing"
			case "full store":
				server.Command("CONFIG SET maxmemory 1")
			}
			pod := proctest.StartPod(t, binary(t), "pod", "--backend", url, "--jobs-file", file, "--prune")
			awaitLog(t, pod, "ERROR")
			awaitTouch(t, marks, "old")
			if jobs := mustRun(t, url, "job", "export"); !strings.Contains(jobs, "id: old") || strings.Contains(jobs, "id: new") {
				t.Errorf("the stored jobs have changed:\n%s", jobs)
			}
		})
	}
}
