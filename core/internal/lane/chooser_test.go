package lane_test

import (
	"cmp"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/belfry-io/belfry/core/internal/lane"
)

// A script holds the state of one file in testdata.
type script struct {
	shares  []lane.Share
	chooser *lane.Chooser[string]
	lanes   map[string]*lane.Contender[string]
}

// TestChooser runs the scripts in testdata, which specify the chooser. The commands are:
//
//	queue NAME [weight=] [limit=]                       declare a queue
//	pod limit=                                          start a pod whose tasks may use that many workers
//	ready LANE queue= [priority=] [jobs] [ungrouped]    give a lane unlimited work
//	empty LANE                                          end that work
//	free workers=                                       print the lanes that get the free workers
//	finish LANE...                                      release one worker of each lane
//	preempt LANE...                                     give one worker of each lane to a job
//	cycle tasks=                                        run that many tasks one after another on one free worker
func TestChooser(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := &script{lanes: map[string]*lane.Contender[string]{}}
		datadriven.RunTest(t, path, s.run)
	})
}

func (s *script) run(t *testing.T, d *datadriven.TestData) string {
	t.Helper()
	number := func(key string) (n int) {
		d.MaybeScanArgs(t, key, &n)
		return n
	}
	var chosen []string
	switch name := d.CmdArgs[0].Key; d.Cmd {
	case "queue":
		s.shares = append(s.shares, lane.Share{Queue: name, Weight: number("weight"), Limit: number("limit")})
	case "pod":
		s.chooser = lane.NewChooser[string](number("limit"), s.shares)
	case "ready":
		id := lane.ID{Priority: number("priority"), Jobs: d.HasArg("jobs")}
		if !d.HasArg("ungrouped") {
			id.Group = name
		}
		d.ScanArgs(t, "queue", &id.Queue)
		s.lanes[name] = s.chooser.Add(&id, name)
		s.lanes[name].Enter(lane.Regular)
	case "empty":
		s.lanes[name].Leave()
	case "finish":
		for _, arg := range d.CmdArgs {
			s.chooser.Release(s.lanes[arg.Key])
		}
	case "preempt":
		for _, arg := range d.CmdArgs {
			s.chooser.ReturnTurn(s.lanes[arg.Key])
			s.chooser.Release(s.lanes[arg.Key])
		}
	case "free":
		for free := number("workers"); free > 0; free-- {
			next, _ := s.chooser.Next(free, lane.AnyPriority)
			chosen = append(chosen, cmp.Or(next, "idle"))
		}
	case "cycle":
		for range number("tasks") {
			next, _ := s.chooser.Next(1, lane.AnyPriority)
			chosen = append(chosen, next)
			s.chooser.Release(s.lanes[next])
		}
	default:
		d.Fatalf(t, "unknown command")
	}
	return strings.Join(chosen, " ")
}
