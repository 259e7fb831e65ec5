package compat_test

import (
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// testNewer checks that pods of the release do not run a job that needs a newer version. The
// release's commands must still be able to list, pause, resume and delete that job.
func testNewer(t *testing.T, released, current string) {
	s := redisStore(t)
	must(t, current, s, "job add newer --every 1s --handler log --keep 50 --group some")
	must(t, current, s, "job add plain --every 1s --handler log --keep 50")

	proctest.StartPod(t, released, "released", "--backend", s.client)
	waitfor.Condition(t, "the released pod runs the job that it supports", func() bool { return countField(t, s, released, "plain", "recent") > 3 })
	for _, bin := range []string{released, current} {
		if n := countField(t, s, bin, "newer", "recent") + countField(t, s, bin, "newer", "pending"); n != 0 {
			t.Errorf("the released pod has decided %d fire times of a job that it must not run", n)
		}
		if n := len(list(t, bin, s, "job list")); n != 2 {
			t.Errorf("%d jobs are listed, not 2", n)
		}
		must(t, bin, s, "why newer")
	}
	must(t, released, s, "job pause newer")
	must(t, released, s, "job resume newer")
	exported := must(t, released, s, "job export").out
	if a := importFile(t, current, s, exported); a.code == 0 || !strings.Contains(a.errors, "handler") {
		t.Errorf("importing the release's incomplete export of the job did not fail with a handler error: %+v", a)
	}

	proctest.StartPod(t, current, "current", "--backend", s.client)
	waitfor.Condition(t, "the current pod runs it", func() bool { return countField(t, s, current, "newer", "recent") > 3 })
	job, _ := must(t, current, s, "job get newer -o json").json(t).(map[string]any)
	if job["handler"] != "log" {
		t.Errorf("its handler is %v", job["handler"])
	}
	for _, v := range job["recent"].([]any) {
		if pod := v.(map[string]any)["pod"]; pod != nil && pod != "current" {
			t.Errorf("pod %v ran it", pod)
		}
	}
	must(t, released, s, "job delete newer")
}

// importFile imports a job file.
func importFile(t *testing.T, bin string, s store, file string) result {
	t.Helper()
	dir := t.TempDir()
	write(t, dir+"/jobs.yaml", file)
	return call(t, bin, dir, s.client, "job import jobs.yaml")
}
