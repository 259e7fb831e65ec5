package step

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// storedWorks holds the Work of the recent outcomes that are not regular, by fire time. It is a top-level
// field of the state. The values are numbers, whereas a Work encodes itself as text.
type storedWorks map[clock.Micros]uint8

func appendWorks(b []byte, key string, outcomes []RecentOutcome) []byte {
	var works storedWorks
	for i := range outcomes {
		if o := &outcomes[i]; o.Work != jobtype.RegularWork {
			works = lazymap.Set(works, o.Fire, uint8(o.Work))
		}
	}
	if works == nil {
		return b
	}
	return append(append(b, key...), format.MarshalPlain(works)...)
}

// attach ignores the outcomes that the state no longer has.
func (w storedWorks) attach(outcomes []RecentOutcome) {
	if len(w) == 0 {
		return
	}
	for i := range outcomes {
		outcomes[i].Work = jobtype.Work(w[outcomes[i].Fire])
	}
}
