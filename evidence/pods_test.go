package evidence

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// writeSession writes s to an account file directly, so that a test can simulate another process.
func writeSession(t *testing.T, dir string, s Session) {
	t.Helper()
	line, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	for ext, text := range map[string]string{accountExt: string(line) + "\n", executionsExt: ""} {
		appendTo(t, filepath.Join(dir, fileName(s.Pod, s.Session, ext)), text)
	}
}

// TestIdlePodIsDatedByItsAccount changes the modification time of a log file, as copying it would.
func TestIdlePodIsDatedByItsAccount(t *testing.T) {
	opened, copied := base.Add(-time.Second), base.Add(time.Hour)
	dir := writeAll(t, cleanRecords(), cleanRun())
	writeSession(t, dir, Session{Pod: "west/1", Session: "s9", Opened: opened})
	if err := os.Chtimes(filepath.Join(dir, "west_1-s9.jsonl"), copied, copied); err != nil {
		t.Fatal(err)
	}
	if rep := Check(readAll(t, dir), after, nil); rep.PodCount != 5 || len(rep.Idle) != 1 || !rep.Idle[0].Opened.Equal(opened) {
		t.Errorf("%d pods, of which %v are idle; want 5, and one idle since %v", rep.PodCount, rep.Idle, opened)
	}

	// The modification time applies if the account has no time.
	for _, account := range []string{"", `{"pod":"west/1","session":"s9"}`} {
		if err := os.WriteFile(filepath.Join(dir, "west_1-s9.account"), []byte(account), 0o600); err != nil {
			t.Fatal(err)
		}
		if idle := readAll(t, dir).Idle; len(idle) != 1 || !idle[0].Opened.Equal(copied) {
			t.Errorf("with the account %q, the idle files are %v; want one from %v", account, idle, copied)
		}
	}
}

// TestPodsAreCounted verifies that a pod that restarts or loses its session counts once, and that
// two pods with the same name count twice.
func TestPodsAreCounted(t *testing.T) {
	begin := base.Add(-time.Second)
	const name = "scheduler-2" // active throughout, with session s-scheduler-2
	first := Session{Pod: name, Session: "s-" + name, Host: "h2", Process: 7, Opened: begin}
	over := base.Add(5*period + time.Second)
	for _, c := range []struct {
		name  string
		other Session
		pods  int
		says  string
	}{
		{"alone", first, 4, "scheduler-2: 7 times\n"},
		{"restarted container", Session{Pod: name, Session: "x", Host: "h2", Process: 7, Opened: over}, 4, "scheduler-2: 7 times\n"},
		{"restarted process", Session{Pod: name, Session: "x", Host: "h2", Process: 8, Opened: over}, 4, "scheduler-2: 7 times\n"},
		{"a lost session", Session{Pod: name, Session: "x", Host: "h2", Process: 7, Opened: base}, 4, "scheduler-2: 7 times\n"},
		{"two processes at once", Session{Pod: name, Session: "x", Host: "h2", Process: 8, Opened: begin}, 5, "scheduler-2-x: 0 times\n"},
		{"another machine", Session{Pod: name, Session: "x", Host: "h3", Process: 7, Opened: over}, 5, "scheduler-2-x: 0 times\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			run := cleanRun()
			run.Jobs[0].To = run.Jobs[0].To.Add(period) // extend the test run until after the pod restarts
			all := cleanRecords()
			last := all[25]
			last.Fire, last.Start, last.End, last.Token = last.Fire.Add(period), last.Start.Add(period), last.End.Add(period), 2000
			dir := writeAll(t, append(all, last), run)
			writeSession(t, dir, first)
			writeSession(t, dir, c.other)
			rep := Check(readAll(t, dir), after, nil)
			text := textOf(t, rep)
			if !rep.OK() || rep.PodCount != c.pods || !strings.Contains(text, c.says) || c.pods == 4 && strings.Contains(text, " 0 times") {
				t.Errorf("%d pods, want %d and %q:\n%s", rep.PodCount, c.pods, c.says, text)
			}
		})
	}
}

// TestReplicasAndRestarts verifies how the report describes a pod name that has several sessions.
func TestReplicasAndRestarts(t *testing.T) {
	for says, process := range map[string]int{"(started again: 2 sessions)": 7, "(2 pods of this name)": 8} {
		all := cleanRecords()
		for i := range all {
			if all[i].Pod == "scheduler-3" {
				all[i].Pod, all[i].Session = "scheduler-2", "s-x"
			}
		}
		run := cleanRun()
		run.Pods = 0
		dir := writeAll(t, all, run)
		writeSession(t, dir, Session{Pod: "scheduler-2", Session: "s-scheduler-2", Host: "h", Process: 7, Opened: base})
		writeSession(t, dir, Session{Pod: "scheduler-2", Session: "s-x", Host: "h", Process: process, Opened: base})
		rep := Check(readAll(t, dir), after, nil)
		if text := textOf(t, rep); !rep.OK() || !strings.Contains(text, "scheduler-2: 14 times "+says) {
			t.Errorf("want %s:\n%s", says, text)
		}
	}
}

// TestAccountedFireTimes verifies that a fire time with an Account is listed in the report but is
// not required.
func TestAccountedFireTimes(t *testing.T) {
	all := cleanRecords()
	without := slices.Concat(all[:7], all[8:12], all[13:]) // drop the second and third fire times of job-2
	skipped := Account{Job: "job-2", Fire: all[7].Fire, Through: all[12].Fire, Outcome: "skipped-overlap", Reason: "busy"}
	for _, c := range []struct {
		account Account
		fails   bool
	}{
		{skipped, false},
		{Account{Job: "job-2", Fire: all[7].Fire, Outcome: "lost"}, true}, // covers only one of the two gaps
		{Account{Job: "job-1", Fire: all[7].Fire, Through: all[12].Fire, Outcome: "lost"}, true},
	} {
		dir := writeAll(t, without, cleanRun())
		w := NewWriter(dir)
		if err := w.Account("scheduler-1", "s-scheduler-1", c.account); err != nil {
			t.Fatal(err)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		rep := Check(readAll(t, dir), after, nil)
		if c.fails {
			expectOnly(t, rep, CheckMissing)
			continue
		}
		text := textOf(t, rep)
		if !rep.OK() || rep.Low != 28 || len(rep.Accounted) != 2 ||
			!strings.Contains(text, "No trigger missing (30 due)\n   2 of them were not executed, for a reason that the pods give:\n"+
				"   job-2@2026-01-02T03:04:10Z: skipped-overlap (busy)\n   job-2@2026-01-02T03:04:15Z: skipped-overlap (busy)\n") {
			t.Errorf("%+v:\n%s", c.account, text)
		}
	}
}
