package migrate

import (
	"bytes"
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// meetStartup handles a parcel of a full restore whose key is taken by the record here, which was
// written between the start of the new pods and the restore.
func (r *restorer) meetStartup(p, here *parcel) (*storetype.Op, error) {
	key := p.rec.Key
	dumped, stored := step.Compact(p.rec), step.Compact(here.rec) // a task has several JSON forms
	sameSpec := bytes.Equal(dumped.Spec, stored.Spec)
	switch {
	case sameSpec && bytes.Equal(dumped.State, stored.State): // an interrupted restore has written it
	case p.readable && here.readable && p.state.Mode != step.ModeDeleted && here.state.Mode != step.ModeDeleted:
		return r.meetStartedJob(p, here)
	case key == admintype.NotifierKey && r.move.Moved == 0: // once jobs have arrived, the record here stems from the dump
		return &storetype.Op{New: p.rec}, nil
	case strings.HasPrefix(key, keyspace.SyncPrefix):
		return markEarly(&here.rec)
	case strings.HasPrefix(key, keyspace.CalendarPrefix) && !sameSpec,
		strings.HasPrefix(key, keyspace.TokenPrefix) && validToken(&p.rec, r.now().Time()):
		r.omitted = append(r.omitted, "backup's version of the "+strings.Replace(key, "/", " ", 1))
	}
	return r.meet(p, here)
}

// markEarly makes the pods apply a job set again after the restore, because the dump may have jobs
// that the set no longer declares.
func markEarly(rec *storetype.Record) (*storetype.Op, error) {
	set, err := records.DecodeSync(rec)
	if err != nil || set.Early {
		return storeio.NoWrite()
	}
	set.Early = true
	return storeio.Rewrite(rec, format.MarshalPlain(set)), nil
}

// meetStartedJob keeps the state of a job that may be running here, and gives it the dumped pause.
// The notifier also gets the dumped definition, because pods create it with defaults.
func (r *restorer) meetStartedJob(p, here *parcel) (*storetype.Op, error) {
	if here.ofNotifier() {
		return r.editOwn(here, func(a *arrival) error { return r.redefine(a, p) })
	}
	r.gaps.addRestarted(p.rec.Key)
	r.noteSkippedUntil(p, scheduledSince(here))

	paused := p.state.Mode == step.ModePaused && (p.state.Until == 0 || p.state.Until > r.now())
	if !paused || here.state.Mode == step.ModePaused {
		return storeio.NoWrite()
	}
	// The job is not marked as delivered, so that a repeated restore reports it again.
	a := &arrival{Record: here.rec, state: here.state}
	err := r.advance(a, step.Alive, step.Event{Type: step.EventPause, Reason: p.state.PauseReason, Until: p.state.Until})
	a.State = step.EncodeState(&a.state)
	return &storetype.Op{New: a.Record, History: a.history, Announce: true}, err
}

// scheduledSince returns the time after which this store has decided a job's fire times.
func scheduledSince(here *parcel) clock.Micros {
	since := here.definedAt()
	for _, o := range here.state.Recent {
		since = min(since, o.Fire-1)
	}
	for i := range here.state.Runs {
		since = min(since, here.state.Runs[i].Fire-1)
	}
	return since
}
