package step

import (
	"testing"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/jobtype"
)

// fastJob returns the state of a job that fires every few seconds, with one live run and five
// recent outcomes. Nearly all reads and writes on a busy store are of such states.
func fastJob() State {
	const at = clock.Micros(1767225600000000)
	st := State{
		Format: 1, SpecRev: 1, Epoch: "k3v9q2", Cursor: at + 5*clock.Second, Last: at, BusySince: at,
		Token: uint64(at) + 12, Claimed: 720, Seq: 719,
		Runs:   []Run{{Fire: at, Attempt: 1, Claim: "7k2m9q4x.1841", Token: uint64(at) + 12, At: at - 20*clock.Millisecond, Due: at + 10*clock.Second}},
		Counts: Counts{Fires: 720, Succeeded: 719},
	}
	for i := range clock.Micros(5) {
		fire := at - (5-i)*5*clock.Second
		st.Recent = append(st.Recent, RecentOutcome{
			Fire: fire, Kind: jobtype.Succeeded, Count: 1, Attempt: 1, Start: fire + clock.Millisecond, End: fire + (20+i)*clock.Millisecond,
		})
	}
	return st
}

func TestStateSize(t *testing.T) {
	st := fastJob()
	b := EncodeState(&st)
	t.Logf("%d bytes: %s", len(b), b)
	const limit = 360
	if len(b) > limit {
		t.Errorf("the state of a fast job takes %d bytes, want at most %d", len(b), limit)
	}
	if n := testing.AllocsPerRun(100, func() { EncodeState(&st) }); n != 1 {
		t.Errorf("encodeState allocates %v times", n)
	}
}

func BenchmarkEncodeState(b *testing.B) {
	st := fastJob()
	b.ReportAllocs()
	for b.Loop() {
		EncodeState(&st)
	}
}

func BenchmarkDecodeState(b *testing.B) {
	st := fastJob()
	text := EncodeState(&st)
	b.ReportAllocs()
	b.SetBytes(int64(len(text)))
	for b.Loop() {
		if _, err := DecodeState(text); err != nil {
			b.Fatal(err)
		}
	}
}
