package core

import (
	"encoding/json"
	"fmt"
	"slices"
)

// maxInfo is the maximum size of Session.Info in bytes.
const maxInfo = 16 << 10

// podInfo is the information that a pod publishes about itself with each heartbeat. The JSON names
// are part of the stored format.
type podInfo struct {
	Started           micros            `json:"at"`          // start time, by the store's clock
	Version           string            `json:"v,omitempty"` // Options.Version
	Queues            []string          `json:"q"`
	Handlers          []string          `json:"h"`
	Labels            map[string]string `json:"l,omitempty"`
	Truncated         bool              `json:"cut,omitempty"` // whether Handlers was shortened to fit maxInfo
	Slots             int               `json:"n"`
	Running           int               `json:"run,omitempty"`
	Free              int               `json:"free,omitempty"`
	Clock             micros            `json:"clk"`             // the pod's wall clock at the heartbeat
	Mono              micros            `json:"mono,omitempty"`  // its monotonic clock; lets peers detect wall clock jumps
	Skew              micros            `json:"skew,omitempty"`  // the pod's wall clock minus the store's clock
	ReadLead          micros            `json:"ahead,omitempty"` // how far ahead the pod wants to read a due-index bucket
	Format            int               `json:"f"`               // highest state format that the pod can read
	AssignmentVersion int               `json:"d"`               // version of the assignment algorithm that the pod uses
	Draining          bool              `json:"leave,omitempty"`
	ClaimsUntil       micros            `json:"until,omitempty"` // when a draining pod stops claiming; version 0.1.0 ignores this and takes over at once
	Full              bool              `json:"full,omitempty"`
	ClockOff          bool              `json:"off,omitempty"` // not claiming: the store has no clock, and the pod's clock is wrong or unchecked
	Migrates          bool              `json:"mv,omitempty"`  // the pod follows the rules of migrations (R33) and of maintenance (R36)
	Held              []string          `json:"held,omitempty"`
	Finishing         []string          `json:"fin,omitempty"`
	Cordoned          bool              `json:"cordon,omitempty"`
	ArchivesAudit     bool              `json:"aa,omitempty"`  // see [Scheduler.ArchiveAudit]
	Former            []string          `json:"was,omitempty"` // the latest sessions that this process has lost
	Sticky            stickyPeriod      `json:"sticky,omitzero"`
	Sets              map[string]string `json:"sets,omitempty"` // hash of the pod's declaration by hash of the set's name; see [Scheduler.Sync]
}

// heartbeatTime returns the time of the heartbeat, according to the pod's estimate of the store's
// clock.
func (p *podInfo) heartbeatTime() micros { return p.Clock - p.Skew }

// encodePodInfo returns the stored form of p. If the result would exceed maxInfo, it drops handlers
// from the end of the list and sets Truncated. Queues are never dropped, so it returns an
// [ErrInvalid] if the result is still too long.
func encodePodInfo(p *podInfo) ([]byte, error) {
	b := marshalPlain(p)
	if len(b) <= maxInfo {
		return b, nil
	}
	short := *p
	short.Truncated = true
	for len(b) > maxInfo && len(short.Handlers) > 0 {
		over := len(b) - maxInfo
		for over > 0 && len(short.Handlers) > 0 {
			last := len(short.Handlers) - 1
			over -= len(short.Handlers[last]) + len(`,""`)
			short.Handlers = short.Handlers[:last]
		}
		b = marshalPlain(&short)
	}
	if len(b) > maxInfo {
		return nil, fmt.Errorf("encode session info: %w", &FieldError{
			Field: "queues", Problem: fmt.Sprintf("the combined size of the pod's queue names, labels and version string is %d bytes", len(b)),
			Remedy: fmt.Sprintf("reduce the size to at most %d bytes", maxInfo),
		})
	}
	return b, nil
}

// decodePodInfo decodes the result of encodePodInfo. It ignores unknown fields.
func decodePodInfo(b []byte) (podInfo, error) {
	var p podInfo
	if err := json.Unmarshal(b, &p); err != nil {
		return podInfo{}, fmt.Errorf("decode session info: %w", err)
	}
	return p, nil
}

// hasHandler reports whether the pod has a handler. A pod whose list was truncated may have any.
func (p *podInfo) hasHandler(name string) bool {
	return p.Truncated || slices.Contains(p.Handlers, name)
}

// canRun reports whether the pod has the queue, the handler and the labels that a job requires.
func (p *podInfo) canRun(job *Job) bool {
	return slices.Contains(p.Queues, job.queue()) && p.hasHandler(job.handler()) && job.matchesPod(p.Labels)
}
