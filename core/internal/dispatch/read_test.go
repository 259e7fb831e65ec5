package dispatch_test

import (
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/lane"
)

// A pagingHost leaves the responses to reads to the test.
type pagingHost struct {
	scriptHost

	reads []*dispatch.Read
}

func (h *pagingHost) Read(read *dispatch.Read) { h.reads = append(h.reads, read) }

func TestUnfinishedReadDoesNotKeepEntriesOfOtherLanes(t *testing.T) {
	host := &pagingHost{}
	host.share = dispatch.Share{Self: "self", Runs: true, Owns: []bool{true}, Stripes: []int{0}}
	d := dispatch.New(dispatch.Config{Workers: 1, Queues: []lane.Share{{Queue: "q"}}, Stripes: []int{0}}, host)
	d.Advance(clock.Reading{Store: scriptStart, Mono: time.Hour})
	d.SetQueues([]string{"q"})

	line := (&lane.ID{Queue: "q", Group: "own"}).Line()
	entry := func(group string) dispatch.Observation {
		label := lane.Label{Queue: "q", Handler: "work", Group: group, Width: 1}
		return dispatch.Observation{
			Label: label, Key: keyPrefix + group, Position: line.Position(scriptStart), At: scriptStart, Ready: scriptStart,
			Version: 1,
			InLane:  true,
		}
	}
	d.Observe(new(entry("own")))
	d.Assign(1, lane.AnyPriority)
	d.Flush()
	if len(host.reads) != 1 {
		t.Fatalf("%d reads began, want 1", len(host.reads))
	}

	page := []dispatch.Observation{entry("colliding"), entry("own")}
	kept := weak.Make(&page[0])
	d.HandlePage(host.reads[0], page, nil)
	d.Flush()
	runtime.GC()
	if kept.Value() != nil {
		t.Error("the read keeps the whole page in memory")
	}
	if len(host.reads) != 2 || host.reads[1] != host.reads[0] {
		t.Error("the read did not continue with its next page")
	}
}
