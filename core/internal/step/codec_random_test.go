package step

import (
	"math/rand"
	"reflect"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// randomState is a randomly generated state for testing/quick.
type randomState State

// Generate implements [quick.Generator].
func (randomState) Generate(r *rand.Rand, size int) reflect.Value {
	g := generator{r}
	st := randomState{
		Format: 1, SpecRev: r.Uint64(), Epoch: g.text(), Mode: Mode(r.Intn(3)), PauseReason: g.text(), Since: g.instant(),
		Until: g.instant(), RemoveAt: g.instant(), Cursor: g.instant(), Last: g.instant(), Manual: g.instant(),
		BusySince: g.instant(), OverlapUntil: g.instant(), Token: r.Uint64(), Claimed: uint64(r.Intn(3)), Seq: r.Uint64() >> r.Intn(64), Holder: g.text(),
	}
	st.Place = Place{g.instant(), g.instant(), placeKind(r.Intn(3))}
	for range r.Intn(min(size, simswitch.MaxLiveRuns) + 1) {
		st.Runs = append(st.Runs, Run{
			Fire: g.instant(), Nominal: g.instant(), Attempt: r.Intn(4), Takeovers: r.Intn(3), Cause: jobtype.Cause(r.Intn(4)),
			Claim: g.text(), Token: r.Uint64(), At: g.instant(), Due: g.instant(), Cancel: g.text(),
		})
	}
	for range r.Intn(maxBackfills + 1) {
		st.Backfills = append(st.Backfills, BackfillRange{g.instant(), g.instant(), "", g.instant()})
	}
	for range r.Intn(MaxRequestIDs + 1) {
		st.RequestIDs = append(st.RequestIDs, g.text())
	}
	for range r.Intn(min(size, storetype.MaxSlots) + 1) {
		st.Recent = append(st.Recent, g.recent())
	}
	for _, c := range st.Counts.list() {
		*c = r.Uint64() >> r.Intn(65)
	}
	for range r.Intn(3) {
		st.extra = append(st.extra, rawField{"x" + g.text(), []byte(`[{"y":"]\""},-1.5e3,null]`)})
	}
	return reflect.ValueOf(st)
}

type generator struct{ *rand.Rand }

func (g generator) instant() clock.Micros {
	if g.Intn(3) == 0 {
		return 0
	}
	return 1 + clock.Micros(g.Int63n(int64(clock.MaxInstant)))
}

func (g generator) text() string {
	return []string{"", "a", "s7k2m9.41", "\x00\n\t\r\"\\/", "é 漢 \U0001f514 \u2028", "\ufffd<&>\x7f"}[g.Intn(6)]
}

func (g generator) recent() RecentOutcome {
	o := RecentOutcome{
		Fire: 1 + clock.Micros(g.Int63n(4e15)), Kind: jobtype.OutcomeKind(1 + g.Intn(7)), Count: 1 + g.Intn(2)*g.Intn(1e6),
		Attempt: g.Intn(3), Session: g.text(), HasDetails: g.Intn(2) == 0,
	}
	o.Start = g.maybe(o.Fire + clock.Micros(g.Int63n(1e9)))
	o.End = g.maybe(o.Fire + clock.Micros(g.Int63n(1e10)))
	o.Through = g.maybe(o.Fire + clock.Micros(g.Int63n(1e12)))
	return o
}

func (g generator) maybe(m clock.Micros) clock.Micros {
	if g.Intn(3) == 0 {
		return 0
	}
	return m
}
