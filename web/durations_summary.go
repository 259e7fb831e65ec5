package web

import (
	"math"
	"slices"
	"time"
)

const (
	chartBuckets = 60 // number of equal periods into which a chart divides its runs
	minTrendRuns = 3  // runs at each end of a chart that a trend needs, so that one outlier cannot decide it
)

// A durationSample is one run in a chart.
type durationSample struct {
	ended  time.Time
	ms     int64
	failed bool
}

// A durationBucket summarizes the runs that ended in one period. Failed runs are separate, because a
// quick failure would make a job look faster.
type durationBucket struct {
	From        time.Time `json:"from"` // end of the first run
	To          time.Time `json:"to"`   // end of the last run
	Succeeded   int       `json:"succeeded"`
	MedianMS    int64     `json:"median_ms"` // of the successful runs
	MaxMS       int64     `json:"max_ms"`    // of the successful runs
	Failed      int       `json:"failed"`    // including the runs that timed out
	FailedMaxMS int64     `json:"failed_max_ms"`
}

// A durationTrend compares the first quarter of the successful runs with the last quarter.
type durationTrend struct {
	Runs          int   `json:"runs"` // in each quarter
	FirstMedianMS int64 `json:"first_median_ms"`
	LastMedianMS  int64 `json:"last_median_ms"`
	Significant   bool  `json:"significant"` // the difference is unlikely to be random
}

// bucketsOf summarizes samples that are sorted by time.
func bucketsOf(samples []durationSample) []durationBucket {
	buckets := []durationBucket{}
	if len(samples) == 0 {
		return buckets
	}
	start := samples[0].ended
	width := samples[len(samples)-1].ended.Sub(start)/chartBuckets + 1
	period := func(i int) int64 { return int64(samples[i].ended.Sub(start) / width) }
	first := 0
	for i := range samples {
		if i+1 == len(samples) || period(i+1) != period(i) {
			buckets = append(buckets, bucketOf(samples[first:i+1]))
			first = i + 1
		}
	}
	return buckets
}

func bucketOf(samples []durationSample) durationBucket {
	b := durationBucket{From: samples[0].ended, To: samples[len(samples)-1].ended}
	for _, s := range samples {
		if s.failed {
			b.Failed++
			b.FailedMaxMS = max(b.FailedMaxMS, s.ms)
		} else {
			b.Succeeded++
			b.MaxMS = max(b.MaxMS, s.ms)
		}
	}
	b.MedianMS = median(successfulDurations(samples))
	return b
}

// trendOf returns the trend of samples that are sorted by time, or nil if there are too few.
func trendOf(samples []durationSample) *durationTrend {
	all := successfulDurations(samples)
	quarter := len(all) / 4
	if quarter < minTrendRuns {
		return nil
	}
	first := all[:quarter]
	last := all[len(all)-quarter:]
	return &durationTrend{Runs: quarter, FirstMedianMS: median(first), LastMedianMS: median(last), Significant: differ(first, last)}
}

// differ reports whether two samples of equal size differ by three standard deviations in a
// Mann-Whitney U test. Random durations do so in about one of 400 charts. It sorts b.
func differ(a, b []int64) bool {
	slices.Sort(b)
	var u float64
	for _, value := range a {
		below, _ := slices.BinarySearch(b, value)
		notAbove, _ := slices.BinarySearch(b, value+1)
		u += float64(below+notAbove) / 2
	}
	n := float64(len(a))
	return math.Abs(u-n*n/2) >= 3*n*math.Sqrt((2*n+1)/12)
}

func successfulDurations(samples []durationSample) []int64 {
	var all []int64
	for _, s := range samples {
		if !s.failed {
			all = append(all, s.ms)
		}
	}
	return all
}

// median sorts values and returns their median, or 0 if there are none.
func median(values []int64) int64 {
	n := len(values)
	if n == 0 {
		return 0
	}
	slices.Sort(values)
	return (values[(n-1)/2] + values[n/2]) / 2
}
