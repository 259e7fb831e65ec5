package report

import (
	"math"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/bench/figure"
)

// columns returns the measures shown in a part's table.
func columns(p figure.Part) []figure.Measure {
	runs := []figure.Measure{
		figure.Executions, figure.Missing, figure.MissingUnexplained, figure.Duplicates, figure.LateP50, figure.LateP90, figure.LateP99, figure.LateMax,
		figure.PodsCPU, figure.StoreCPU, figure.PodMemory, figure.StoreOps, figure.BytesIn, figure.BytesOut, figure.Conflicts,
		figure.LeastShare, figure.MostShare, figure.OthersCPU,
	}
	switch p {
	case figure.Jobs:
		return []figure.Measure{
			figure.PutPerSecond, figure.PodMemory, figure.PodsMemory, figure.PodsMemoryAll, figure.StoreMemory, figure.IdlePodsCPU, figure.IdleStoreCPU, figure.IdleStoreOps,
			figure.IdleCalls, figure.IdleReads, figure.IdleBytes, figure.Missing, figure.Duplicates, figure.LateP99,
		}
	case figure.Ceiling:
		return []figure.Measure{figure.CeilingRate, figure.LimitShare, figure.LateP50, figure.LateP99, figure.PodsCPU, figure.StoreCPU, figure.Changes}
	case figure.Tasks:
		return []figure.Measure{
			figure.TasksLater, figure.TasksNow, figure.TasksDrained, figure.TasksEnqueued, figure.TasksBatched,
			figure.WaitingBytes, figure.FinishedBytes, figure.WorkerUtilization, figure.RangeReads, figure.GroupedRangeReads,
			figure.TaskStoreCPU, figure.TaskBytesOut, figure.IdleStoreCPU, figure.IdleBytesOut,
			figure.RoundTrip, figure.EnqueueP50, figure.EnqueueP99, figure.OrderedRate,
			figure.TasksRun, figure.TaskDelayP50, figure.TaskDelayP90, figure.TaskDelayP99,
			figure.ExpiryRun, figure.ExpiryDelayP99, figure.TasksPastRetention, figure.TasksExpired,
			figure.FireTimes, figure.FireTimesSkipped, figure.LateP99, figure.UrgentTasks, figure.UrgentLeft, figure.UrgentWaitP99,
			figure.PodPeakMemory, figure.LostSessions, figure.TasksLeft,
			figure.Executions, figure.Missing, figure.Duplicates, figure.Unexpected,
		}
	case figure.TakeOver:
		return append([]figure.Measure{figure.TakeOverMS, figure.Expected}, faultCosts()...)
	case figure.Stall:
		return append([]figure.Measure{figure.RecoveryMS, figure.Expected}, faultCosts()...)
	case figure.Limit:
		return []figure.Measure{figure.LimitRate, figure.LimitCPU, figure.CommitP50, figure.CommitP99}
	case figure.Daily, figure.Base, figure.Rate, figure.Pods, figure.Handler, figure.Payload:
	}
	return runs
}

// faultCosts returns the measures that are shown for both a killed pod and a frozen store.
func faultCosts() []figure.Measure {
	return []figure.Measure{
		figure.GapMS, figure.LateMax, figure.Missing, figure.MissingOverlap, figure.MissingMisfire,
		figure.MissingLost, figure.MissingPending, figure.MissingUnexplained, figure.Duplicates,
	}
}

// head returns a measure's title followed by its unit.
func head(i figure.Info) string {
	if i.Unit == "" {
		return i.Title
	}
	return i.Title + ", " + i.Unit
}

// number formats v with thousands separators. Fractional values are rounded to about three
// significant digits.
func number(v float64) string {
	if v == math.Trunc(v) || math.Abs(v) >= 100 {
		return thousands(strconv.FormatFloat(v, 'f', 0, 64))
	}
	digits := 2
	switch {
	case math.Abs(v) >= 10:
		digits = 1
	case math.Abs(v) < 0.1:
		digits = 4
	case math.Abs(v) < roundsToOne:
		digits = 3
	}
	return strconv.FormatFloat(v, 'f', digits, 64)
}

func thousands(digits string) string {
	sign := ""
	if rest, negative := strings.CutPrefix(digits, "-"); negative {
		sign, digits = "-", rest
	}
	for at := len(digits) - 3; at > 0; at -= 3 {
		digits = digits[:at] + "," + digits[at:]
	}
	return sign + digits
}

// partTitle returns the heading for a part.
func partTitle(p figure.Part) string {
	switch p {
	case figure.Daily:
		return "Daily jobs with the default claim"
	case figure.Base:
		return "Base workload"
	case figure.Rate:
		return "Varying the trigger rate"
	case figure.Jobs:
		return "Varying the number of jobs, with idle cost"
	case figure.Pods:
		return "Varying the number of pods"
	case figure.Handler:
		return "Varying the handler time"
	case figure.Payload:
		return "Varying the payload size"
	case figure.Ceiling:
		return "Maximum throughput"
	case figure.Tasks:
		return "One-off tasks"
	case figure.TakeOver:
		return "Recovery from a killed pod"
	case figure.Stall:
		return "Recovery from a frozen store"
	case figure.Limit:
		return "Store without a scheduler"
	}
	return string(p)
}
