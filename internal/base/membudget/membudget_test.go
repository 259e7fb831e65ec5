package membudget

import (
	"math"
	"testing"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

func TestBudget(t *testing.T) {
	unknown := func() (uint64, error) { return 0, memlimit.ErrNoLimit }
	for name, tc := range map[string]struct{ got, want int64 }{
		"no limit":            {budget(Unlimited, unknown, memlimit.Limit(math.MaxUint64)), Unlimited},
		"smallest hard limit": {budget(Unlimited, memlimit.Limit(1000), unknown, memlimit.Limit(5000)), 800},
		"lower soft limit":    {budget(500, memlimit.Limit(1000)), 500},
		"higher soft limit":   {budget(2000, memlimit.Limit(1000)), 800},
	} {
		if tc.got != tc.want {
			t.Errorf("%s: %d, want %d", name, tc.got, tc.want)
		}
	}
}
