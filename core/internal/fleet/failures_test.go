package fleet

import (
	"fmt"
	"slices"
	"testing"
)

func TestEjectedPodsLeaveTheirShareOnlyIfOthersTakeIt(t *testing.T) {
	t.Parallel()
	pod := func(id string, failure Failure) *Peer {
		peer := &Peer{Status: Info{Queues: []string{"q"}, Handlers: []string{"h"}}}
		peer.ID = id
		failure.Queue, failure.Handler = "q", "h"
		peer.Status.Failures = []Failure{failure}
		return peer
	}
	ejected := pod("ejected", Failure{Ejected: 1})
	for name, c := range map[string]struct {
		other *Peer
		want  []string
	}{
		"beside a pod that is only failing": {pod("b", Failure{}), []string{"ejected"}},
		"beside a pod that seeks a trial":   {pod("b", Failure{Ejected: 1, Trial: true}), []string{"ejected"}},
		"beside an ejected pod":             {pod("b", Failure{Ejected: 1}), nil},
	} {
		peers := []*Peer{ejected, c.other}
		view := &View{All: peers, Eligible: peers}
		if got := view.Ejected("q", "h"); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
		if got := view.Audience("q", "h"); (got != 0) != (c.want != nil) {
			t.Errorf("%s: the audience is %d", name, got)
		}
	}
}

func TestPodWhoseFailuresDoNotFitIntoAHeartbeatIsNotHealthy(t *testing.T) {
	t.Parallel()
	var failures []Failure
	for i := range 2000 {
		failures = append(failures, Failure{Queue: "q", Handler: fmt.Sprint("handler-", i), Ejected: 1})
	}
	info := Info{Failures: failures}
	data, err := encodeInfo(&info)
	if err != nil {
		t.Fatal(err)
	}
	if published, err := DecodeInfo(data); err != nil || !published.Fails("q", "handler-1999") {
		t.Errorf("got %+v and the error %v", published, err)
	}
}
