package epochid

import (
	"testing"
	"time"
)

func TestLostUntil(t *testing.T) {
	const original = "2027-01-08-ABCDEFGHIJKLMNOP"
	early, late := time.UnixMilli(1_800_000_000_123), time.UnixMilli(1_800_000_060_000)
	first := AfterLoss(original, early)
	second := AfterLoss(first, late)
	for _, tc := range []struct {
		old, current string
		want         time.Time
	}{
		{original, first, early},
		{first, second, late},
		{original, second, late},
		{first, original, time.Time{}},
		{"backup", first, time.Time{}},
		{"", first, time.Time{}},
		{first, "2027-01-09-QRSTUVWXYZ234567", time.Time{}},
	} {
		if got, ok := LostUntil(tc.old, tc.current); !got.Equal(tc.want) || ok == tc.want.IsZero() {
			t.Errorf("LostUntil(%q, %q) = %v, %v; want %v", tc.old, tc.current, got, ok, tc.want)
		}
	}
}
