package core

import (
	"fmt"
	"strings"
	"testing"
)

// TestAttemptsAreBounded checks that the stored past attempts stay within their size limit,
// whatever the number of runs, retries and output bytes. The newest attempt must always be kept.
func TestAttemptsAreBounded(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", "short", strings.Repeat("long ", 1000), strings.Repeat("\x01", 5000)} {
		for _, runs := range []int{1, 5, maxLiveRuns} {
			s := &stepper{st: state{Format: 1}, spec: newSpec(Job{}, 1)}
			for i := range runs {
				s.st.Runs = append(s.st.Runs, run{Fire: micros(i+1) * second, Attempt: 1, Claim: "s1.1"})
			}
			for n := range 15 {
				for i := range runs {
					s.st.Runs[i].Claim = "s1.1"
					s.scheduleRetry(i, pastAttempt{Kind: Failed, Start: 1, End: micros(n*runs + i + 1), Error: "first " + text, Output: text + " last"}, 2, &runResult{})
				}
			}
			name := fmt.Sprintf("%d runs, text of %d", runs, len(text))
			if n := len(appendPastAttempts(nil, "", s.st.Runs)); n > pastAttemptsBytes {
				t.Errorf("%s: attempts take %d bytes", name, n)
			}
			newest := s.st.Runs[runs-1].PastAttempts
			if len(newest) == 0 || newest[len(newest)-1].Attempt != 15 {
				t.Fatalf("%s: the latest attempt is not kept: %+v", name, newest)
			}
			if runs == 1 && text != strings.Repeat("\x01", 5000) && len(newest) != maxPastAttempts {
				t.Errorf("%s: %d attempts are kept, want %d", name, len(newest), maxPastAttempts)
			}
			for i, a := range newest {
				if !strings.HasPrefix(a.Error, "first ") || !strings.HasSuffix(a.Output, " last") || a.Session != "s1" {
					t.Errorf("%s: attempt %d is kept as %+v", name, i, a)
				}
			}
		}
	}
}

// TestAttemptsKnowTheirPods checks that every run of an every_pod job keeps its latest attempt,
// however many runs fail. That attempt identifies the pod that must retry the run.
func TestAttemptsKnowTheirPods(t *testing.T) {
	t.Parallel()
	s := &stepper{st: state{Format: 1}, spec: newSpec(Job{EveryPod: AllPods}, 1)}
	for i := range maxLiveRuns {
		s.st.Runs = append(s.st.Runs, run{Fire: micros(i+1) * second, Attempt: 1})
	}
	long := strings.Repeat("\x01", 1000)
	for n := range 3 {
		for i := range s.st.Runs {
			s.st.Runs[i].Claim = fmt.Sprintf("0123456789abcd%02d.1", i)
			s.scheduleRetry(i, pastAttempt{Kind: Failed, Start: day, End: day + micros(n), Error: long, Output: long}, day, &runResult{})
		}
	}
	for i := range s.st.Runs {
		if tr := s.st.Runs[i].PastAttempts; len(tr) == 0 || tr[len(tr)-1].Session != fmt.Sprintf("0123456789abcd%02d", i) {
			t.Fatalf("run %d keeps %+v", i, tr)
		}
	}
	if n := len(encodeState(&s.st)); n > MaxState/2 {
		t.Errorf("the state takes %d bytes", n)
	}
}

// TestAttemptsOutliveOlderPods decodes a state in which an older pod has ended a run but preserved
// the list of past attempts. The ended run's attempts must be dropped, and the others kept.
func TestAttemptsOutliveOlderPods(t *testing.T) {
	t.Parallel()
	const text = `{"f":1,"r":2,"runs":[{"f":7000000,"a":2,"d":9000000}],"tr":[{"f":5000000,"a":1,"k":2,"x":"gone"},` +
		`{"f":7000000,"a":1,"k":2,"s":"s1","b":7000001,"e":7000002,"d":9000000,"x":"exit status 3","o":"disk full"}],"n":[1]}`
	st, err := decodeState([]byte(text))
	if err != nil || len(st.Runs) != 1 || len(st.Runs[0].PastAttempts) != 1 {
		t.Fatalf("decodeState = %+v, %v", st, err)
	}
	want := pastAttempt{Attempt: 1, Kind: Failed, Session: "s1", Start: 7000001, End: 7000002, Next: 9000000, Error: "exit status 3", Output: "disk full"}
	if got := st.Runs[0].PastAttempts[0]; got != want {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
	if b := string(encodeState(&st)); strings.Contains(b, "gone") || !strings.Contains(b, `"tr":[{"f":7000000,"a":1,`) {
		t.Errorf("written back as %s", b)
	}
}
