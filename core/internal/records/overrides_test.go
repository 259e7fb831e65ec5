package records

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A pod gives up its permits when OfQueue changes, so a suspended rate must not affect the result.
func TestSuspendedQueueRateHasNoEffect(t *testing.T) {
	since := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	now := clock.FromTime(since.Add(time.Minute))
	temporary := jobtype.Rate{Starts: 10, Per: time.Second}
	var list Overrides
	list.Put(Override{Queue: "mail", Rate: temporary, Since: since, Until: since.Add(time.Hour)})
	before := list.OfQueue("mail", now)

	list.Put(Override{Queue: "mail", Rate: jobtype.Rate{Starts: 100, Per: time.Minute}, Since: now.Time()})
	if after := list.OfQueue("mail", now); after != before || after.Rate != temporary {
		t.Errorf("a suspended rate changed the queue's settings from %+v to %+v", before, after)
	}
}
