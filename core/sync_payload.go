package core

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/internal/base/jobsource"
)

// releaseID identifies the running program. Many programs set no version, so it includes the executable.
func releaseID(version string) string { return records.ShortHash([]byte(version + executableID())) }

// executableID returns the start of the executable, which contains its build ID.
//
//nolint:gochecknoglobals // constant
var executableID = sync.OnceValue(func() string {
	const buildIDWithin = 32 << 10
	path, _ := os.Executable()
	file, err := os.Open(path) //nolint:gosec // the program's own file
	if err != nil {
		return rand.Text() // differs from every other program
	}
	defer file.Close() //nolint:errcheck // only read
	start, _ := io.ReadAll(io.LimitReader(file, buildIDWithin))
	return records.ShortHash(start)
})

// foreignJobDelay is how long a run waits for another pod if this pod has claimed a job that it does not know.
const foreignJobDelay = time.Second

var errForeignJob = errors.New("another release has declared the job, and this pod might misread its payload")

// declarationOf returns the set and the declaration that decide which payload a job gets, or nil.
func (s *Scheduler) declarationOf(spec *jobdef.Spec) (*jobSet, *declaration) {
	if spec.Source == "" || spec.RemovedAt != 0 || s.internals.PortablePayloads {
		return nil, nil
	}
	set := s.sets.find(jobsource.File(spec.Source))
	if set == nil {
		return nil, nil
	}
	return set, set.declared.Load()
}

// ownPayload returns the payload that the declaration has for a job from another release. A job with an
// unknown ID keeps its payload if a declared job passes the same one to the same handler.
func (d *declaration) ownPayload(spec *jobdef.Spec) (_ Payload, ok bool) {
	if own := d.job(spec.ID); own != nil && own.internal().HandlerName() == spec.HandlerName() {
		return own.Payload, true
	}
	return spec.Payload, slices.ContainsFunc(d.jobs, func(j Job) bool { return makesCallOf(&j, spec) })
}

// makesCallOf reports whether a job has the handler and the payload of spec.
func makesCallOf(j *Job, spec *jobdef.Spec) bool {
	return j != nil && j.internal().HandlerName() == spec.HandlerName() &&
		bytes.Equal(jobdef.ContentOf(&j.Payload).Data, jobdef.ContentOf(&spec.Payload).Data)
}

// Declines leaves the new jobs of another release to that release's pods, and starts no job that waits to be
// renamed. Runs that are assigned to a pod or wait in a lane cannot be declined, so payloadFor handles those.
func (h *podHost) Declines(spec *jobdef.Spec) bool {
	set, d := h.scheduler.declarationOf(spec)
	if d == nil || spec.EveryPod != "" || spec.WaitsInLane() {
		return false
	}
	if awaited := set.awaited.Load(); awaited != nil && slices.Contains(awaited.formerIDs, spec.ID) {
		return true
	}
	if !set.foreign.Load() {
		return false
	}
	_, known := d.ownPayload(spec)
	return !known
}

// payloadFor returns the payload for a handler. That is the stored one, unless it may come from the
// declaration of another release. The error is a result for the attempt.
func (s *Scheduler) payloadFor(ctx context.Context, spec *jobdef.Spec) (Payload, error) {
	set, d := s.declarationOf(spec)
	if d == nil || makesCallOf(d.job(spec.ID), spec) {
		return spec.Payload, nil
	}

	// The record changes before the jobs do, so it shows whether the difference is a manual edit.
	rec, err := s.client.Get(ctx, records.SyncKey(set.name))
	var record *records.Sync
	if err == nil {
		record, err = records.DecodeSync(&rec)
	}
	if err != nil {
		return Payload{}, fmt.Errorf("cannot check which release has declared the job: %w; %w", err, Snooze(foreignJobDelay))
	}
	if !record.MayHaveJobsOfOthers(d.hash, d.release) {
		return spec.Payload, nil
	}

	set.foreign.Store(true)
	switch own, known := d.ownPayload(spec); {
	case known:
		return own, nil
	case spec.EveryPod != "": // no other pod can take the run
		return Payload{}, Permanent(errForeignJob)
	}
	return Payload{}, fmt.Errorf("%w; %w", errForeignJob, Snooze(foreignJobDelay))
}
