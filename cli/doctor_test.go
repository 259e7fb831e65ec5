package cli

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestDoctor runs doctor on a healthy cluster, and again after adding several problems.
func TestDoctor(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t, "--appendonly", "yes")
	url := r.URL(patientRedis)
	s := runPod(t, url, core.Options{Name: "well"})
	if err := s.Put(t.Context(), core.Job{ID: "served", Handler: "work", Schedule: core.Every(time.Hour)}); err != nil {
		t.Fatal(err)
	}
	out := mustRun(t, url, "doctor")
	for _, want := range []string{"epoch ", "round trip ", "clock  ", "pods        1", "jobs        1", "notice: appendfsync: ", "  do: ", "nothing severe was found"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is not in\n%s", want, out)
		}
	}
	for _, id := range []string{"a", "b", "c", "d", "e", "f", "g"} {
		if err := s.Put(t.Context(), core.Job{ID: id, Handler: "nowhere", Schedule: core.Every(time.Hour)}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Put(t.Context(), core.Job{ID: "gpu", Queue: "gpu", Handler: "work", Schedule: core.Every(time.Hour)}); err != nil {
		t.Fatal(err)
	}
	runPod(t, url, core.Options{Name: "wrong", Now: func() time.Time { return time.Now().Add(time.Hour) }})
	waitfor.Condition(t, "the pod has learned that its clock is wrong", func() bool {
		_, out, _ := run(t, url, "doctor")
		return strings.Contains(out, "its clock is off by 1h0m0s")
	})
	if out := mustRun(t, url, "pods"); !regexp.MustCompile(`(?m)^wrong .* (1h0m|59m)[0-9.]+s `).MatchString(out) {
		t.Errorf("the pod's skew is not listed:\n%s", out)
	}
	code, out, errs := run(t, url, "doctor", "--output", "json")
	type finding struct {
		Severity string   `json:"severity"`
		About    string   `json:"about"`
		Problem  string   `json:"problem"`
		Remedy   string   `json:"remedy"`
		Jobs     []string `json:"jobs"`
	}
	var d struct {
		Epoch     string    `json:"epoch"`
		Time      time.Time `json:"time"`
		RoundTrip string    `json:"round_trip"`
		Pods      int       `json:"pods"`
		Jobs      int       `json:"jobs"`
		Findings  []finding `json:"findings"`
	}
	if err := json.Unmarshal([]byte(out), &d); err != nil || code != ExitFailed || errs != "" {
		t.Fatalf("exit code %d, %v, %s\n%s", code, err, errs, out)
	}
	if d.Pods != 2 || d.Jobs != 9 || d.Epoch == "" || d.RoundTrip == "" || d.Time.IsZero() {
		t.Errorf("%+v", d)
	}
	for _, want := range []finding{
		{"severe", "jobs", "no live pod on the queue default has the handler nowhere, so 7 jobs cannot run: a, b, c, d, e and 2 more", "start a pod that has this handler", []string{"a", "b", "c", "d", "e", "f", "g"}},
		{"severe", "jobs", "no live pod serves the queue gpu, so 1 job cannot run: gpu", "start a pod with --queues gpu", []string{"gpu"}},
		{"severe", "pod wrong (", "its clock is off by 1h0m0s", "synchronize the clock of the pod's machine", nil},
	} {
		found := false
		for _, f := range d.Findings {
			found = found || f.Severity == want.Severity && strings.HasPrefix(f.About, want.About) && f.Problem == want.Problem && strings.HasPrefix(f.Remedy, want.Remedy) && slices.Equal(f.Jobs, want.Jobs)
		}
		if !found {
			t.Errorf("%+v is not in\n%s", want, out)
		}
	}
	if d.Findings[0].Severity != "severe" || d.Findings[len(d.Findings)-1].Severity != "notice" {
		t.Errorf("severe findings are not listed first:\n%s", out)
	}
}

// TestRejectionIsNotUnreachable checks that rejected credentials give exit code 1 with a remedy,
// and that an unreachable backend gives exit code 3.
func TestRejectionIsNotUnreachable(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t, "--requirepass", "secret")
	bad := "redis://:wrong@" + r.Addr + "?" + patientRedis
	for _, args := range [][]string{{"pods"}, {"job", "list"}, {"pod", "--for", "1s"}} {
		code, _, errs := run(t, bad, args...)
		if code != ExitFailed || !strings.Contains(errs, "check the user and the password in the URL") || strings.Contains(errs, "wrong@") || strings.Count(errs, "\n") != 1 {
			t.Errorf("%v: exit code %d, %s", args, code, errs)
		}
	}
	code, out, errs := run(t, bad, "doctor")
	if code != ExitFailed || !strings.Contains(out, "severe: backend: ") || !strings.Contains(out, "WRONGPASS") || errs != "" {
		t.Errorf("exit code %d, %s\n%s", code, errs, out)
	}
	r.Kill()
	if code, _, errs := run(t, bad, "doctor", "--wait", "100ms"); code != ExitUnreachable || errs == "" {
		t.Errorf("exit code %d, %s", code, errs)
	}
}

// TestDoctorWithOnlyTasks checks that a store with tasks and no jobs is not reported as empty.
func TestDoctorWithOnlyTasks(t *testing.T) {
	t.Parallel()
	for name, task := range map[string]core.Task{
		"scheduled": {Handler: "work", At: time.Now().Add(time.Hour)},
		"finished":  {Handler: "work"},
		"discarded": {Handler: "work", Discard: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := proctest.StartRedis(t).URL(patientRedis)
			s := runPod(t, url, core.Options{Name: "worker"})
			if _, err := s.Enqueue(t.Context(), task); err != nil {
				t.Fatal(err)
			}
			waitfor.Condition(t, "the task is scheduled or has succeeded", func() bool {
				_, out, _ := run(t, url, "task", "list")
				return !task.At.IsZero() || strings.Contains(out, "succeeded")
			})
			if code, out, _ := run(t, url, "doctor"); code == ExitUnreachable || strings.Contains(out, "no jobs") || strings.Contains(out, "job import") {
				t.Errorf("exit code %d:\n%s", code, out)
			}
		})
	}
}

// TestDoctorReportsEmptyStore checks that doctor reports a store that has pods but no jobs.
func TestDoctorReportsEmptyStore(t *testing.T) {
	t.Parallel()
	url := proctest.StartRedis(t).URL(patientRedis)
	runPod(t, url, core.Options{Name: "idle"})
	if _, out, _ := run(t, url, "doctor"); !strings.Contains(out, "the store has 1 pod but no jobs or tasks, which is normal for an idle task queue") {
		t.Errorf("an empty store:\n%s", out)
	}
	standby := proctest.StartRedis(t).URL(patientRedis)
	runPod(t, standby, core.Options{Name: "waiting", Standby: true})
	if _, out, _ := run(t, standby, "doctor"); strings.Contains(out, "but no jobs") || !strings.Contains(out, "on standby") {
		t.Errorf("a store that waits for its jobs:\n%s", out)
	}
}
