package pod

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/lazymap"
	"github.com/belfry-io/belfry/core/internal/step"
)

const (
	unservedScanPages = 8  // pages in a round
	unservedRestRatio = 10 // a search is not repeated for this many times its duration
)

// An unservedScan searches the lines of groups that start with tasks whose handler no pod has. Such
// tasks never leave the head of their line, so they hide the group's other tasks from the scan of
// the heads. Each line is searched once, because tasks that arrive later are announced.
type unservedScan struct {
	lines    map[lane.Line]taskClass // with the class of an unserved task in the line
	pending  []regionScan            // one for each line that is being searched
	outdated bool                    // the lines must be searched again
	repeatAt time.Duration           // the earliest time for that
}

// noteHead starts to search the line in which a page of the scan ends, if it has an unserved task.
func (s *unservedScan) noteHead(pod *Pod, page []step.LaneEntry) {
	if len(page) == 0 || len(s.lines) >= maxLanes {
		return
	}
	line := lane.LineAt(page[len(page)-1].Position)
	if _, known := s.lines[line]; known {
		return
	}
	for i := len(page) - 1; i >= 0 && lane.LineAt(page[i].Position) == line; i-- {
		if class := (taskClass{page[i].Queue, page[i].Handler}); pod.isUnserved(class) {
			s.lines = lazymap.Set(s.lines, line, class)
			s.search(line)
			return
		}
	}
}

func (s *unservedScan) search(line lane.Line) {
	s.pending = append(s.pending, regionScan{first: line, end: line + 1, everyEntry: true})
}

// repeat has the known lines searched again, because the pod may have missed or dropped their lanes.
func (s *unservedScan) repeat() { s.outdated = len(s.lines) > 0 }

// advance reads a few pages. The lines take turns, so that a long line does not delay the others.
func (s *unservedScan) advance(ctx context.Context, r *dueReader) error {
	began := r.pod.clock.Now().Mono
	if s.outdated && len(s.pending) == 0 && began >= s.repeatAt {
		s.outdated = false
		for _, line := range slices.Sorted(maps.Keys(s.lines)) {
			s.search(line)
		}
	}
	for page := 0; page < unservedScanPages && len(s.pending) > 0; page++ {
		if err := s.readPage(ctx, r); err != nil {
			return err
		}
	}
	s.repeatAt = max(s.repeatAt, began) + unservedRestRatio*(r.pod.clock.Now().Mono-began)
	return nil
}

// readPage continues the search of the next line. It forgets a line that hides nothing any more.
func (s *unservedScan) readPage(ctx context.Context, r *dueReader) error {
	scan := s.pending[0]
	unserved := r.pod.isUnserved(s.lines[scan.first])
	if unserved {
		if err := scan.advance(ctx, r, 1); err != nil {
			return err
		}
	}
	s.pending = s.pending[1:]
	switch {
	case !unserved || !scan.found:
		delete(s.lines, scan.first)
	case scan.inPass():
		s.pending = append(s.pending, scan)
	}
	return nil
}

// isUnserved reports whether tasks are in one of this pod's queues, and no pod can run them.
func (pod *Pod) isUnserved(class taskClass) bool {
	return !pod.hasHandler(class.handler) && slices.Contains(pod.opts.Queues, class.queue) && !pod.peerTakes(class)
}
