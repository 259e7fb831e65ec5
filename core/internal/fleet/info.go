package fleet

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/storetype"
)

// Info is the information that a pod publishes about itself with each heartbeat. The JSON names
// are part of the stored format.
type Info struct {
	baselineFlags

	Started           clock.Micros        `json:"at"`          // start time, by the store's clock
	Version           string              `json:"v,omitempty"` // core.Options.Version
	Queues            []string            `json:"q"`
	Handlers          []string            `json:"h"`
	Features          []string            `json:"ft,omitempty"` // see jobdef.SupportedFeatures
	Labels            map[string]string   `json:"l,omitempty"`
	Truncated         bool                `json:"cut,omitempty"` // whether Handlers was shortened to fit storetype.MaxInfo
	HandlersHash      uint64              `json:"hh,omitempty"`  // of the whole list; set only if Truncated
	Slots             int                 `json:"n"`
	Running           int                 `json:"run,omitempty"`
	Free              int                 `json:"free,omitempty"`
	Clock             clock.Micros        `json:"clk"`             // the pod's wall clock at the heartbeat
	Mono              clock.Micros        `json:"mono,omitempty"`  // its monotonic clock; lets peers detect wall clock jumps
	Skew              clock.Micros        `json:"skew,omitempty"`  // the pod's wall clock minus the store's clock
	ReadLead          clock.Micros        `json:"ahead,omitempty"` // how far ahead the pod wants to read a due-index bucket
	Format            int                 `json:"f"`               // highest state format that the pod can read
	StoreFormat       int                 `json:"sf,omitempty"`    // its meta.LatestFormat; see Supports
	AssignmentVersion int                 `json:"d"`               // version of the assignment algorithm that the pod uses
	Draining          bool                `json:"leave,omitempty"`
	ClaimsUntil       clock.Micros        `json:"until,omitempty"` // when a draining pod stops claiming
	Full              bool                `json:"full,omitempty"`
	ClockOff          bool                `json:"off,omitempty"`    // not claiming: the store has no clock, and the pod's clock is wrong or unchecked
	Backlog           bool                `json:"behind,omitempty"` // the pod has tasks that it cannot start
	Held              []string            `json:"held,omitempty"`
	HeldStrictly      []string            `json:"strict,omitempty"`
	Finishing         []string            `json:"fin,omitempty"`
	Cordoned          bool                `json:"cordon,omitempty"`
	Overrides         uint64              `json:"ov"`           // version of the overrides that the pod obeys (R54)
	ArchivesAudit     bool                `json:"aa,omitempty"` // see core.Scheduler.ArchiveAudit
	Problems          []string            `json:"pr,omitempty"` // see core.Scheduler.ReportProblems
	Archive           *Archive            `json:"arch,omitempty"`
	ArchiveFormat     int                 `json:"af,omitempty"`  // highest format of archives that the pod reads; 0.6.0 packs no logs beside a pod without it
	Former            []string            `json:"was,omitempty"` // the latest sessions that this process has lost
	Sticky            assign.StickyPeriod `json:"sticky,omitzero"`
	Sets              map[string]string   `json:"sets,omitempty"` // hash of the pod's declaration by hash of the set's name; see core.Scheduler.Sync
	Flows             map[string]Flow     `json:"flow,omitempty"` // by queue
	Failures          []Failure           `json:"fails,omitempty"`
	Stuck             Stuck               `json:"stuck,omitzero"`
	Isolating         bool                `json:"alone,omitempty"` // the pod starts no tasks because of a last attempt (R49)
	NeededHelp        clock.Micros        `json:"help,omitempty"`  // when a pod with waiting tasks last sent an offer or failed to read them

	// The following fields are only for health checks.
	BusySince clock.Micros             `json:"busy,omitempty"` // since when Full or Backlog has been true
	Suspects  []string                 `json:"susp,omitempty"` // the queues in which suspects wait for this pod (R49)
	Activity  []Activity               `json:"act,omitempty"`
	MaxWaits  map[string]time.Duration `json:"wait,omitempty"`  // core.Options.QueueMaxWaits
	Trends    map[string][]int         `json:"trend,omitempty"` // core.QueueStatus.Trend, by queue
}

// Archive is the stored form of core.ArchiveStatus.
type Archive struct {
	Location    string       `json:"at"`
	Writer      string       `json:"id"`
	Error       string       `json:"err,omitempty"`
	Untested    bool         `json:"new,omitempty"`
	Since       clock.Micros `json:"since,omitempty"`
	ExpiryError string       `json:"expiry,omitempty"`
	LastDrop    clock.Micros `json:"drop,omitempty"`
}

// HeartbeatTime returns the time of the heartbeat, according to the pod's estimate of the store's
// clock.
func (p *Info) HeartbeatTime() clock.Micros { return p.Clock - p.Skew }

// encodeInfo returns the stored form of info. If the result would exceed storetype.MaxInfo, it
// drops the statistics and hints, and then drops handlers from the end of the list and sets Truncated.
// Queues are never dropped, so it returns an errs.ErrInvalid if the result is still too long.
func encodeInfo(info *Info) ([]byte, error) {
	data := format.MarshalPlain(info)
	if len(data) <= storetype.MaxInfo {
		return data, nil
	}

	short := *info
	for len(data) > storetype.MaxInfo && len(short.Activity) > 0 {
		short.Activity = short.Activity[:len(short.Activity)/2]
		data = format.MarshalPlain(&short)
	}
	for _, drop := range []func(){
		func() { short.Trends = nil },
		func() { short.Flows = nil },
		func() { short.Suspects = nil },
		short.dropFailures,
		func() { short.Stuck = Stuck{Handlers: short.Stuck.Handlers} },
	} {
		if len(data) > storetype.MaxInfo {
			drop()
			data = format.MarshalPlain(&short)
		}
	}
	for len(data) > storetype.MaxInfo && len(short.Handlers) > 0 {
		short.Truncated = true
		short.HandlersHash = keyspace.Hash(strings.Join(info.Handlers, " "))
		over := len(data) - storetype.MaxInfo
		for over > 0 && len(short.Handlers) > 0 {
			last := len(short.Handlers) - 1
			over -= len(short.Handlers[last]) + len(`,""`)
			short.Handlers = short.Handlers[:last]
		}
		data = format.MarshalPlain(&short)
	}

	if len(data) > storetype.MaxInfo {
		return nil, fmt.Errorf("encode session info: %w", &storetype.FieldError{
			Field:   "queues",
			Problem: fmt.Sprintf("the combined size of the pod's queue names, labels and version string is %d bytes", len(data)),
			Remedy:  fmt.Sprintf("reduce the size to at most %d bytes", storetype.MaxInfo),
		})
	}
	return data, nil
}

// DecodeInfo decodes the result of encodeInfo. It ignores unknown fields.
func DecodeInfo(data []byte) (Info, error) {
	var info Info
	if err := json.Unmarshal(data, &info); err != nil {
		return Info{}, fmt.Errorf("decode session info: %w", err)
	}
	return info, nil
}

// HasHandler reports whether the pod has a handler, and the features with which its name is
// qualified. A pod whose list was truncated may have any handler.
func (p *Info) HasHandler(name string) bool {
	handler, needs := jobdef.SplitHandler(name)
	return (p.Truncated || slices.Contains(p.Handlers, handler)) && p.HasFeatures(needs)
}

// ListsHandler is like HasHandler, but assumes nothing about a truncated list.
func (p *Info) ListsHandler(name string) bool {
	handler, needs := jobdef.SplitHandler(name)
	return slices.Contains(p.Handlers, handler) && p.HasFeatures(needs)
}

// covers reports whether the pod is known to have all handlers and features of another pod.
func (p *Info) covers(other *Info) bool {
	if !p.HasFeatures(other.Features) {
		return false
	}
	if other.Truncated {
		return other.HandlersHash != 0 && other.HandlersHash == p.HandlersHash
	}
	lacks := func(handler string) bool { return !p.ListsHandler(handler) }
	return slices.Equal(p.Handlers, other.Handlers) || !slices.ContainsFunc(other.Handlers, lacks)
}

// HasFeatures reports whether the pod has all of the features.
func (p *Info) HasFeatures(needs []string) bool {
	return len(jobdef.MissingFeatures(needs, p.Features)) == 0
}

// Busy reports whether the pod is full or has a backlog of tasks.
func (p *Info) Busy() bool { return p.Full || p.Backlog }

// CanRun reports whether the pod has the queue, handler, labels and features that a job requires.
func (p *Info) CanRun(job *jobdef.Job) bool {
	return slices.Contains(p.Queues, job.QueueName()) && p.HasHandler(job.HandlerName()) && job.MatchesPod(p.Labels) && p.HasFeatures(job.Features())
}
