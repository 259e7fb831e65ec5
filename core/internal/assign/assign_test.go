package assign

import (
	"fmt"
	"slices"
	"testing"

	"github.com/belfry-io/belfry/core/internal/keyspace"
)

func TestStickyPeriodIsExtended(t *testing.T) {
	t.Parallel()
	at := BucketStart
	for _, c := range []struct {
		name       string
		asked      StickyPeriod
		busy       int64 // the bucket in which many entries were found
		want       StickyPeriod
		from, last int64 // first and last bucket that the period covers
	}{
		{"first", StickyPeriod{}, 1000, StickyPeriod{at(1004), at(1120)}, 1004, 1119},
		{"enough left", StickyPeriod{at(1004), at(1120)}, 1060, StickyPeriod{at(1004), at(1120)}, 1004, 1119},
		{"little left", StickyPeriod{at(1004), at(1120)}, 1061, StickyPeriod{at(1004), at(1181)}, 1004, 1180},
		{"over", StickyPeriod{at(1004), at(1120)}, 1200, StickyPeriod{at(1204), at(1320)}, 1204, 1319},
		{"the clock stepped back", StickyPeriod{at(5004), at(5120)}, 1000, StickyPeriod{at(1004), at(1120)}, 1004, 1119},
	} {
		got := c.asked.Next(c.busy)
		if got != c.want {
			t.Errorf("%s: asks for %v, want %v", c.name, got, c.want)
		}
		if got.covers(c.from-1) || !got.covers(c.from) || !got.covers(c.last) || got.covers(c.last+1) {
			t.Errorf("%s: %v does not cover %d to %d", c.name, got, c.from, c.last)
		}
	}
}

func somePods(n int) []Assignee {
	pods := make([]Assignee, n)
	for i := range pods {
		pods[i] = NewAssignee(fmt.Sprintf("session-%d", i), StickyPeriod{})
	}
	return pods
}

func TestOnePodCanRequestAStickyAssignment(t *testing.T) {
	t.Parallel()
	pods := somePods(3)
	if isSticky(1000, pods) {
		t.Error("nobody asked for it")
	}
	pods[1].sticky = StickyPeriod{BucketStart(1000), BucketStart(1010)}
	if !isSticky(1000, pods) || isSticky(1010, pods) {
		t.Error("it is not as a pod asks")
	}
}

// A sticky assignment is as balanced as a normal one and reassigns few stripes per second. Within a
// few terms, every pod has owned every stripe.
func TestStickyAssignmentChangesSlowly(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 2, 4, 7} {
		pods := somePods(n)
		pods[0].sticky = StickyPeriod{0, BucketStart(1 << 20)}
		var last []int
		moved, had := 0, map[[2]int]bool{}
		for b := int64(5000); b < 5000+40*stickyTerm; b++ {
			firsts := make([]int, keyspace.DefaultStripes)
			for i, p := range pods {
				s := New(Key{Queue: "default", Bucket: b}, keyspace.DefaultStripes, pods).PrimaryStripes(p.Session)
				if len(s) > (keyspace.DefaultStripes+n-1)/n {
					t.Fatalf("%d pods, bucket %d: one has %d stripes", n, b, len(s))
				}
				for _, stripe := range s {
					firsts[stripe] = i
					had[[2]int{stripe, i}] = true
				}
			}
			for i := range last {
				if last[i] != firsts[i] {
					moved++
				}
			}
			last = firsts
		}
		if each := float64(moved) / (40 * stickyTerm); each > 4 {
			t.Errorf("%d pods: %.1f stripes a second move", n, each)
		}
		if len(had) != n*keyspace.DefaultStripes {
			t.Errorf("%d pods: %d pairs of a stripe and a pod came up", n, len(had))
		}
	}
}

// The assignment must match the one in the previous release, because pods of both versions run
// together during an upgrade.
func TestAssignmentMatchesPreviousRelease(t *testing.T) {
	t.Parallel()
	d := New(Key{Queue: "default", Bucket: 1767225600}, 16, somePods(3))
	want := [][]int{
		{0, 1, 2},
		{1, 0, 2},
		{2, 1, 0},
		{2, 1, 0},
		{0, 1, 2},
		{0, 2, 1},
		{1, 2, 0},
		{2, 1, 0},
		{2, 0, 1},
		{1, 0, 2},
		{1, 2, 0},
		{1, 0, 2},
		{0, 1, 2},
		{2, 0, 1},
		{0, 1, 2},
		{2, 0, 1},
	}
	for stripe := range want {
		if got := d.Ranking(stripe); !slices.Equal(got, want[stripe]) {
			t.Errorf("stripe %d: got %v, want %v", stripe, got, want[stripe])
		}
	}
}
