package step

import (
	"iter"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/jobtype"
)

// storedParams is the stored form of one set of parameter values. Runs with equal values share an
// entry, so the state does not grow when a trigger of an every_pod job becomes a run on each pod.
type storedParams struct {
	Fires  []clock.Micros      `json:"f"` // of live runs and rollouts
	Values jobtype.ParamValues `json:"v"`
}

// paramFields yields the fire time and the Params field of each live run and rollout.
func (state *State) paramFields() iter.Seq2[clock.Micros, *jobtype.ParamValues] {
	return func(yield func(clock.Micros, *jobtype.ParamValues) bool) {
		for i := range state.Runs {
			if !yield(state.Runs[i].Fire, &state.Runs[i].Params) {
				return
			}
		}
		for i := range state.Rollouts {
			if !yield(state.Rollouts[i].Fire, &state.Rollouts[i].Params) {
				return
			}
		}
	}
}

func (state *State) hasParams() bool {
	for _, values := range state.paramFields() {
		if *values != "" {
			return true
		}
	}
	return false
}

// encodeParams returns the values of all runs. They are a top-level field of the state.
func encodeParams(state *State) []byte {
	var list []storedParams
	for fire, values := range state.paramFields() {
		if *values == "" {
			continue
		}
		i := slices.IndexFunc(list, func(p storedParams) bool { return p.Values == *values })
		if i < 0 {
			i, list = len(list), append(list, storedParams{Values: *values})
		}
		list[i].Fires = append(list[i].Fires, fire)
	}
	return format.MarshalPlain(list)
}

// attach gives the values to their runs. It ignores the runs that the state no longer has.
func (p *storedParams) attach(state *State) {
	for fire, values := range state.paramFields() {
		if slices.Contains(p.Fires, fire) {
			*values = p.Values
		}
	}
}
