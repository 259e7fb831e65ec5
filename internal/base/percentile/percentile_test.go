package percentile

import "testing"

func TestOf(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ count, percent, want int }{
		{0, 50, 0},
		{1, 0, 1},
		{1, 100, 1},
		{2, 50, 1},
		{2, 51, 2},
		{3, 50, 2},
		{10, 99, 10},
		{100, 0, 1},
		{100, 50, 50},
		{100, 90, 90},
		{100, 99, 99},
		{100, 100, 100},
		{101, 99, 100},
	} {
		descending := make([]int, c.count)
		for i := range descending {
			descending[i] = c.count - i
		}
		if got := Of(descending, c.percent); got != c.want {
			t.Errorf("p%d of 1 to %d is %d, want %d", c.percent, c.count, got, c.want)
		}
		if c.count > 0 && descending[0] != c.count {
			t.Errorf("the order of %d values has changed", c.count)
		}
	}
}
