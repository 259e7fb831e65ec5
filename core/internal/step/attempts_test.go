package step

import (
	"fmt"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// TestAttemptsAreBounded checks that the stored past attempts stay within their size limit,
// whatever the number of runs, retries and output bytes. The newest attempt must always be kept.
func TestAttemptsAreBounded(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", "short", strings.Repeat("long ", 1000), strings.Repeat("\x01", 5000)} {
		for _, runs := range []int{1, 5, simswitch.MaxLiveRuns} {
			s := &stepper{state: State{Format: 1}, spec: jobdef.NewSpec(jobdef.Job{}, 1)}
			for i := range runs {
				s.state.Runs = append(s.state.Runs, Run{Fire: clock.Micros(i+1) * clock.Second, Attempt: 1, Claim: "s1.1"})
			}
			for n := range 15 {
				for i := range runs {
					s.state.Runs[i].Claim = "s1.1"
					s.scheduleRetry(i, PastAttempt{Kind: jobtype.Failed, Start: 1, End: clock.Micros(n*runs + i + 1), Error: "first " + text, Output: text + " last"}, 2, &RunResult{})
				}
			}
			name := fmt.Sprintf("%d runs, text of %d", runs, len(text))
			if n := len(appendPastAttempts(nil, "", s.state.Runs)); n > pastAttemptsBytes {
				t.Errorf("%s: attempts take %d bytes", name, n)
			}
			newest := s.state.Runs[runs-1].PastAttempts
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
	s := &stepper{state: State{Format: 1}, spec: jobdef.NewSpec(jobdef.Job{EveryPod: jobdef.AllPods}, 1)}
	for i := range simswitch.MaxLiveRuns {
		s.state.Runs = append(s.state.Runs, Run{Fire: clock.Micros(i+1) * clock.Second, Attempt: 1})
	}
	long := strings.Repeat("\x01", 1000)
	for n := range 3 {
		for i := range s.state.Runs {
			s.state.Runs[i].Claim = fmt.Sprintf("0123456789abcd%02d.1", i)
			s.scheduleRetry(i, PastAttempt{Kind: jobtype.Failed, Start: clock.Day, End: clock.Day + clock.Micros(n), Error: long, Output: long}, clock.Day, &RunResult{})
		}
	}
	for i := range s.state.Runs {
		if tr := s.state.Runs[i].PastAttempts; len(tr) == 0 || tr[len(tr)-1].Session != fmt.Sprintf("0123456789abcd%02d", i) {
			t.Fatalf("run %d keeps %+v", i, tr)
		}
	}
	if n := len(EncodeState(&s.state)); n > storetype.MaxState/2 {
		t.Errorf("the state takes %d bytes", n)
	}
}

// TestAttemptsOfAnEndedRunAreDropped decodes a state whose list of past attempts still has those of
// an ended run. The ended run's attempts must be dropped, and the others kept.
func TestAttemptsOfAnEndedRunAreDropped(t *testing.T) {
	t.Parallel()
	const text = `{"f":1,"r":2,"runs":[{"f":7000000,"a":2,"d":9000000}],"tr":[{"f":5000000,"a":1,"k":2,"x":"gone"},` +
		`{"f":7000000,"a":1,"k":2,"s":"s1","b":7000001,"e":7000002,"d":9000000,"x":"exit status 3","o":"disk full"}],"n":[1]}`
	st, err := DecodeState([]byte(text))
	if err != nil || len(st.Runs) != 1 || len(st.Runs[0].PastAttempts) != 1 {
		t.Fatalf("decodeState = %+v, %v", st, err)
	}
	want := PastAttempt{Attempt: 1, Kind: jobtype.Failed, Session: "s1", Start: 7000001, End: 7000002, Next: 9000000, Error: "exit status 3", Output: "disk full"}
	if got := st.Runs[0].PastAttempts[0]; got != want {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
	if b := string(EncodeState(&st)); strings.Contains(b, "gone") || !strings.Contains(b, `"tr":[{"f":7000000,"a":1,`) {
		t.Errorf("written back as %s", b)
	}
}
