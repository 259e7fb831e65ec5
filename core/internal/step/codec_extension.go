package step

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// An extension holds the optional parts of a job's state, runs and outbox. It is stored in its own top-level
// field, "ext", and refers to runs by fire time. Few jobs have an extension.
type extension struct {
	Names     jobNames               `json:"names,omitempty"`
	Retired   []retiredRun           `json:"retired,omitempty"`
	Targets   map[clock.Micros][]int `json:"to,omitempty"`    // remaining downstream jobs, keyed by outbox entry ID
	Joins     map[clock.Micros][]int `json:"joins,omitempty"` // the same for entries that only joins receive
	Sent      clock.Micros           `json:"sent,omitempty"`
	Floor     clock.Micros           `json:"floor,omitempty"`
	Rollouts  []storedRollout        `json:"rollouts,omitempty"`
	Failure   *PodFailure            `json:"failure,omitempty"`
	Skips     *skips                 `json:"skips,omitempty"`
	Success   clock.Micros           `json:"success,omitempty"`
	Uncounted map[clock.Micros]int   `json:"uncounted,omitempty"` // Run.Uncounted, keyed by fire time
}

// targetsFor returns the map that stores the downstream jobs of an outbox entry.
func (x *extension) targetsFor(item *outboxEntry) map[clock.Micros][]int {
	if item.onlyForJoins() {
		return x.Joins
	}
	return x.Targets
}

// A storedRollout is the stored form of a rollout. It includes the upstream run that triggered the
// rollout, if there is one.
type storedRollout struct {
	rollout
	Job      string       `json:"j,omitempty"`
	JobFire  clock.Micros `json:"o,omitempty"`
	Depth    int          `json:"d,omitempty"`
	Entry    int          `json:"e,omitempty"`
	Backfill bool         `json:"b,omitempty"`
}

// A retiredRun is the stored form of a run's retirement.
type retiredRun struct {
	Fire   clock.Micros `json:"f"`
	Reason string       `json:"why"`
	Links  [3][]int     `json:"to"` // downstream jobs in on_success, on_failure and on_end
}

// jobNames lists each job ID that an extension mentions. The other fields of the extension refer to
// jobs by their index in this list.
type jobNames []string

func (n *jobNames) indexes(ids []string) []int {
	var list []int
	for _, id := range ids {
		list = append(list, n.index(id))
	}
	return list
}

func (n *jobNames) index(id string) int {
	if !slices.Contains(*n, id) {
		*n = append(*n, id)
	}
	return slices.Index(*n, id)
}

func (d *decoder) jobIDs(indexes []int) []string {
	var ids []string
	for _, i := range indexes {
		if i < 0 || i >= len(d.extension.Names) {
			d.Fail("ext refers to a job name that it does not list")
			return nil
		}
		ids = append(ids, d.extension.Names[i])
	}
	return ids
}

// extended reports whether the state needs an extension.
func (state *State) extended() bool {
	everyPodData := len(state.Rollouts) > 0 || state.Failure != nil
	if everyPodData || state.Skips != nil || state.OldSuccess != 0 {
		return true
	}
	for i := range state.Runs {
		if state.Runs[i].Retired != nil || state.Runs[i].Uncounted != 0 {
			return true
		}
	}
	chain := state.Chain
	if chain == nil {
		return false
	}
	hasTargets := func(item outboxEntry) bool { return item.To != nil }
	return chain.Sent != 0 || chain.Floor != 0 || slices.ContainsFunc(chain.Outbox, hasTargets)
}

func encodeExtension(state *State) []byte {
	x := extension{Failure: state.Failure, Skips: state.Skips, Success: state.OldSuccess}
	for _, o := range state.Rollouts {
		a := cmp.Or(o.Origin, &origin{})
		x.Rollouts = append(x.Rollouts, storedRollout{o, a.job, a.fire, a.depth, a.entry, a.backfill})
	}
	for i := range state.Runs {
		if r := &state.Runs[i]; r.Uncounted != 0 {
			x.Uncounted = lazymap.Set(x.Uncounted, r.Fire, r.Uncounted)
		}
		if r := state.Runs[i].Retired; r != nil {
			to := [3][]int{x.Names.indexes(r.links.success), x.Names.indexes(r.links.failure), x.Names.indexes(r.links.end)}
			x.Retired = append(x.Retired, retiredRun{Fire: state.Runs[i].Fire, Reason: r.reason, Links: to})
		}
	}
	if chain := state.Chain; chain != nil {
		x.Sent = chain.Sent
		x.Floor = chain.Floor
		x.Targets = map[clock.Micros][]int{}
		x.Joins = map[clock.Micros][]int{}
		for i := range chain.Outbox {
			item := &chain.Outbox[i]
			x.targetsFor(item)[item.ID] = x.Names.indexes(item.To)
		}
	}
	return format.MarshalPlain(&x)
}

// decodeJSON decodes the next value with encoding/json. It is used for fields that few jobs have,
// where speed does not matter.
func decodeJSON[T any](d *decoder) *T {
	var v T
	if err := json.Unmarshal(d.Raw(), &v); err != nil && d.Err() == nil {
		d.Fail(err.Error())
	}
	return &v
}

// mergeExtension copies the decoded extension into state. It ignores data about runs and outbox
// entries that the state no longer has.
func (d *decoder) mergeExtension(state *State) {
	x := d.extension
	state.Failure = x.Failure
	state.Skips = x.Skips
	state.OldSuccess = x.Success
	for _, o := range x.Rollouts {
		if o.Job != "" {
			o.Origin = &origin{o.Job, o.JobFire, o.Depth, o.Entry, o.Backfill}
		}
		state.Rollouts = append(state.Rollouts, o.rollout)
	}
	if chain := state.Chain; chain != nil {
		chain.Sent = x.Sent
		chain.Floor = x.Floor
		for i := range chain.Outbox {
			item := &chain.Outbox[i]
			item.To = d.jobIDs(x.targetsFor(item)[item.ID])
		}
	}
	for i := range state.Runs {
		state.Runs[i].Uncounted = x.Uncounted[state.Runs[i].Fire]
	}
	for _, v := range x.Retired {
		if r := state.find(v.Fire); r != nil {
			links := downstreamLinks{success: d.jobIDs(v.Links[0]), failure: d.jobIDs(v.Links[1]), end: d.jobIDs(v.Links[2])}
			r.Retired = &retirement{reason: v.Reason, links: links}
		}
	}
}
