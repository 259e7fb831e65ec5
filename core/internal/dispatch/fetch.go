package dispatch

import (
	"cmp"
	"math"
	"time"

	"github.com/belfry-io/belfry/core/storetype"
)

// Limits of the reads of single records.
const (
	maxLoads         = 4 // in flight
	maxLoadTasks     = 128
	maxLoadBytes     = 4 << 20
	unknownTaskBytes = 64 << 10 // the assumed size of a definition until one has been read

	maxLookups       = 2 // in flight
	maxQueuedLookups = 10_000
)

// A Fetch reads records by their keys. A load includes the definitions, and a lookup does not.
type Fetch struct {
	Query storetype.GetQuery

	tasks    []*Task  // for each key; nil if the task was unknown
	versions []uint64 // of those tasks when the fetch began
}

func (f *Fetch) add(key string, t *Task) {
	var version uint64
	if t != nil {
		version = t.version
	}
	f.Query.Keys = append(f.Query.Keys, key)
	f.tasks = append(f.tasks, t)
	f.versions = append(f.versions, version)
}

type fetchQueue struct {
	toLoad         []*Task
	loadAt         time.Duration // when the first of them must be sent
	toLookUp       []string
	loads, lookups int // in flight
}

// wait returns the time until a load can be sent.
func (q *fetchQueue) wait(now time.Duration) time.Duration {
	if len(q.toLoad) == 0 || q.loads >= maxLoads {
		return math.MaxInt64
	}
	return q.loadAt - now
}

// load reads the record of a task. The read may wait for the given time to share a call with others.
func (d *Dispatcher) load(t *Task, within time.Duration) {
	if t.record != nil {
		return
	}
	q := &d.fetches
	if at := d.now.Mono + within; at < q.loadAt || len(q.toLoad) == 0 {
		q.loadAt = at
	}
	if !t.loading {
		t.loading = true
		q.toLoad = append(q.toLoad, t)
	}
}

func (d *Dispatcher) lookUp(key string) {
	if len(d.fetches.toLookUp) >= maxQueuedLookups {
		d.host.NoteGap()
		return
	}
	d.fetches.toLookUp = append(d.fetches.toLookUp, key)
}

func (d *Dispatcher) startFetches() {
	q := &d.fetches
	for q.wait(d.now.Mono) <= 0 {
		load := &Fetch{Query: storetype.GetQuery{Spec: true}}
		for size := 0; len(q.toLoad) > 0 && len(load.tasks) < maxLoadTasks && size < maxLoadBytes; {
			t := q.toLoad[0]
			q.toLoad[0] = nil
			q.toLoad = q.toLoad[1:]
			load.add(t.key, t)
			size += cmp.Or(t.lane.pace.taskBytes, unknownTaskBytes)
		}
		q.loads++
		d.host.Fetch(load)
	}
	for len(q.toLookUp) > 0 && q.lookups < maxLookups {
		lookup := &Fetch{}
		for _, key := range q.toLookUp[:min(len(q.toLookUp), storetype.MaxBatch)] {
			lookup.add(key, d.tasks[key])
		}
		q.toLookUp = q.toLookUp[len(lookup.tasks):]
		q.lookups++
		d.host.Fetch(lookup)
	}
}

// HandleFetch processes the result of [Host.Fetch], which has one observation for each key. In a load,
// each record that is in a lane must have its [Observation.Record].
func (d *Dispatcher) HandleFetch(fetch *Fetch, result []Observation, err error) {
	for i := range result {
		t := fetch.tasks[i]
		tracked := t != nil && t.stage != Gone && t.stage < Claiming
		if tracked && result[i].Version < fetch.versions[i] {
			d.distrust(t)
		} else {
			d.Observe(&result[i])
		}
	}

	if !fetch.Query.Spec {
		d.fetches.lookups--
		if err != nil {
			d.host.NoteGap()
		}
		return
	}
	d.fetches.loads--
	for i, t := range fetch.tasks {
		t.loading = false
		if err == nil {
			t.lane.pace.noteSize(result[i].Size)
		}
		if t.stage == Loading {
			d.endLoad(t, err)
		}
	}
}

// endLoad continues the turn of a task that has waited for its record.
func (d *Dispatcher) endLoad(t *Task, err error) {
	switch {
	case t.Guest() && (err != nil || t.ready > d.now.Store+maxClockError):
		d.move(t, Gone)
	case err != nil: // the task must not block its lane while its shard is unavailable
		d.noteFailure(t.lane, err)
		d.distrust(t)
	case t.ready > d.now.Store:
		t.ensureOffer().takeAt = d.now.Mono + (t.ready - d.now.Store).Duration()
		d.move(t, Waiting)
	case t.record == nil: // the record has changed during the load
		d.load(t, 0)
	default:
		d.move(t, Loaded)
	}
}
