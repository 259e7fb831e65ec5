package web

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/internal/health"
)

// A podResponse is the API's representation of a pod.
type podResponse struct {
	Name     string            `json:"name"`
	Session  string            `json:"session"`
	Version  string            `json:"version"`
	Started  time.Time         `json:"started"`
	Queues   []string          `json:"queues"`
	Handlers []string          `json:"handlers"`
	Labels   map[string]string `json:"labels,omitempty"`
	Running  int               `json:"running"`
	Stuck    int               `json:"stuck,omitempty"` // handlers that ignore their cancellation
	Slots    int               `json:"slots"`
	State    string            `json:"state"`             // one of health.PodStateNames
	Heard    time.Time         `json:"heard,omitzero"`    // time of the last heartbeat; set only for a silent pod
	Skew     int64             `json:"skew_ms,omitempty"` // clock skew in milliseconds; set only above 100 ms

	Held         []string `json:"held,omitempty"`          // the pod's queues that are on hold
	HeldStrictly []string `json:"held_strictly,omitempty"` // the queues in Held whose hold is strict
	Problems     []string `json:"problems,omitempty"`      // faults that the pod reports, such as an invalid job file
}

// podList is the response to GET /pods.
type podList struct {
	Pods     []podResponse  `json:"pods"`
	Handlers map[string]int `json:"handlers"` // number of live pods that have each handler
	Queues   map[string]int `json:"queues"`
	Labels   map[string]int `json:"labels"` // by KEY=VALUE
}

func podResponses(x *snapshot) []podResponse {
	list := make([]podResponse, 0, len(x.Pods))
	for i := range x.Pods {
		p := &x.Pods[i]
		a := podResponse{
			Name: p.Name, Session: p.Session, Version: p.Version, Started: p.Started, Stuck: p.Stuck,
			Queues: orEmpty(p.Queues), Handlers: orEmpty(p.Handlers), Labels: p.Labels, Running: p.Running, Slots: p.Slots, State: health.PodStateName(p, x.Now),
			Held: p.Held, HeldStrictly: p.HeldStrictly, Problems: p.Problems,
		}
		if a.State == health.SilentPodState {
			a.Heard = p.Beat
		}
		if p.Skew.Abs() > 100*time.Millisecond {
			a.Skew = p.Skew.Milliseconds()
		}
		list = append(list, a)
	}
	return list
}

func (q *request) pods() (any, error) {
	x := q.seen
	list := &podList{Pods: podResponses(x), Handlers: map[string]int{}, Queues: map[string]int{}, Labels: map[string]int{}}
	for i := range list.Pods {
		p := &list.Pods[i]
		if p.State == health.SilentPodState {
			continue
		}
		for _, h := range slices.Compact(slices.Sorted(slices.Values(p.Handlers))) {
			list.Handlers[h]++
		}
		for _, name := range p.Queues {
			list.Queues[name]++
		}
		for key, value := range p.Labels {
			list.Labels[key+"="+value]++
		}
	}
	return list, nil
}

// orEmpty replaces a nil slice with an empty one, which encodes as [] instead of null.
func orEmpty[T any](all []T) []T {
	if all == nil {
		return []T{}
	}
	return all
}
