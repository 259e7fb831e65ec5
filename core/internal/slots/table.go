// Package slots is a pod's client of the concurrency groups and of the queues' rates. It tracks the
// pod's slots, permits and requests, and says which records to write. It performs no I/O, and takes the
// time from its caller. DESIGN.md explains the rules.
package slots

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/semaphore"
)

// Config holds what a table needs from its pod.
type Config struct {
	Member  string // identifies the pod in the records, across sessions
	Stripes int
	Queues  []string
	Lanes   Lanes
	Rand    *rand.Rand

	// IdleHelper reports whether the pod with a session has no backlog, and could start a request's run.
	IdleHelper func(session string, request *Request) bool
}

// Conditions are the facts from outside that hold for one call of Sync.
type Conditions struct {
	Supply

	MayWrite  bool
	RoundTrip time.Duration
	Pods      int // in the cluster
}

// A Supply says how many slots the pod can use for requests that have no worker.
type Supply struct {
	Workers    int           // that are free, or will be soon
	LastWorker time.Duration // when waiting work last got a worker; 0 if no work waits
}

// An Outcome is the kind of an [Answer].
type Outcome uint8

// The outcomes of a request.
const (
	Granted Outcome = iota // a slot is reserved for the request
	Refused                // the group is full or its write has failed; the request stays
	Expired                // the reserved slot was released before it was used
)

// An Answer reports the progress of a request.
type Answer struct {
	*Request

	Outcome Outcome
}

// A Table holds the slots, permits and requests of one pod. It is not safe for concurrent use.
type Table struct {
	config     Config
	now        clock.Reading
	session    string
	conditions Conditions

	groups    map[string]*group
	active    []*group // those that Sync must check
	sleeping  clock.Alarms[*group]
	overrides map[string]semaphore.Override // by group
	missed    map[any]miss                  // by Request.Series
	rates     []*queueRate

	batches map[int]int // the number in flight, by Batch.id
	answers []Answer
}

// New returns a table without slots.
func New(config Config) *Table {
	t := &Table{config: config, groups: map[string]*group{}, missed: map[any]miss{}, batches: map[int]int{}}
	for _, queue := range config.Queues {
		t.rates = append(t.rates, &queueRate{name: keyspace.QueueRateGroup(queue), queue: queue, permits: config.Lanes.Permits(queue)})
	}
	return t
}

// Advance sets the time for the following calls.
func (t *Table) Advance(now clock.Reading) { t.now = now }

// SetSession sets the pod's session, which is empty while it has none. The next writes transfer the slots to it.
func (t *Table) SetSession(session string) {
	t.session = session
	for _, name := range slices.Sorted(maps.Keys(t.groups)) {
		t.open(name)
	}
}

// Answers removes and yields the answers that have accumulated. The caller may use the table meanwhile.
func (t *Table) Answers(yield func(Answer) bool) {
	for len(t.answers) > 0 {
		answer := t.answers[0]
		t.answers = t.answers[1:]
		if answer.isCurrent() && !yield(answer) {
			return
		}
	}
}

func (a Answer) isCurrent() bool {
	return a.stage == [...]stage{Granted: reserved, Refused: pending, Expired: expired}[a.Outcome]
}

// Wait returns how long the pod may sleep before it calls Answers and Sync again.
func (t *Table) Wait() time.Duration {
	if len(t.answers) > 0 {
		return 0
	}
	wait := t.sleeping.Wait(t.now.Mono)
	for _, r := range t.rates {
		for _, at := range []time.Duration{r.reviewAt, r.pollAt} {
			if at > t.now.Mono {
				wait = min(wait, at-t.now.Mono)
			}
		}
	}
	return wait
}

// Changed records the notification of a change. It ignores the keys of other records.
func (t *Table) Changed(key string) {
	if name, ok := strings.CutPrefix(key, keyspace.GroupPrefix); ok && t.groups[name] != nil {
		t.open(name).stale = true
	}
}

// Distrust has all records written again, because the store may have lost commits.
func (t *Table) Distrust() {
	for _, name := range slices.Sorted(maps.Keys(t.groups)) {
		t.open(name).distrust()
	}
	for _, r := range t.rates {
		if r.session != "" { // the pod has written that record
			r.distrust()
		}
	}
}

// Found records that a group's record has an entry of this pod. An entry that the table does not
// know is rewritten, because no other pod removes the entry of a live pod.
func (t *Table) Found(name string) {
	isRate := func(r *queueRate) bool { return r.name == name }
	if g := t.groups[name]; (g == nil || g.syncedAt == 0) && !slices.ContainsFunc(t.rates, isRate) {
		t.open(name).distrust()
	}
}

// SetOverrides puts the overrides of the groups into effect (R54). Slots that were granted under the old
// limits match no request any more, so they start nothing.
func (t *Table) SetOverrides(byGroup map[string]semaphore.Override) {
	old := t.overrides
	t.overrides = byGroup
	for _, name := range slices.Sorted(maps.Keys(t.groups)) {
		if byGroup[name] == old[name] {
			continue
		}
		g := t.open(name)
		for _, r := range g.requests {
			r.limits = t.limitsOf(r)
			r.sent = false
		}
		g.slots = slices.DeleteFunc(g.slots, func(slot *Request) bool { return slot.stage == spare })
	}
}

func (t *Table) limitsOf(r *Request) semaphore.Limits { return t.overrides[r.Group].Apply(r.Limits) }
