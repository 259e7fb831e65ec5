package step

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/lazymap"
)

// storedWorks holds the Work of the recent outcomes that are not regular, by fire time. It is a top-level
// field of the state, because an older version that rewrites the state drops unknown parts of an outcome.
type storedWorks map[clock.Micros]Work

func appendWorks(b []byte, key string, outcomes []RecentOutcome) []byte {
	var works storedWorks
	for i := range outcomes {
		if o := &outcomes[i]; o.Work != RegularWork {
			works = lazymap.Set(works, o.Fire, o.Work)
		}
	}
	if works == nil {
		return b
	}
	return append(append(b, key...), format.MarshalPlain(works)...)
}

// attach ignores the outcomes that an older version has dropped.
func (w storedWorks) attach(outcomes []RecentOutcome) {
	if len(w) == 0 {
		return
	}
	for i := range outcomes {
		outcomes[i].Work = w[outcomes[i].Fire]
	}
}
