package why

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
)

func TestWhyNamesTheFullJoinOfABackfill(t *testing.T) {
	t.Parallel()
	hour := func(n int) time.Time { return time.Date(2026, 3, 1, n, 0, 0, 0, time.UTC) }
	job := core.JobStatus{
		ID: "orders", Schedule: core.Every(time.Hour),
		Fills: []jobtype.Fill{
			{Next: hour(1), To: hour(3), Count: 2, FullJoin: "report", WaitsFor: "stock"},
			{Next: hour(3), To: hour(4), Count: 1},
		},
	}
	const reason = "is waiting for stock, because the join report is full; backfill stock for the same times, or pause report"
	for n, waitsForJoin := range map[int]bool{1: true, 2: true, 3: false} {
		f := Facts{now: hour(12), job: job, fire: hour(n)}
		f.locateInSchedule()
		e := f.Explain()
		if e.Verdict != verdictWaits || strings.Contains(fmt.Sprint(e.Chain), reason) != waitsForJoin {
			t.Errorf("hour %d: %s: %v", n, e.Verdict, e.Chain)
		}
	}
}
