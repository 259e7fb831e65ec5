// Package credexpiry finds the tokens and TLS certificates that will expire soon.
package credexpiry

import (
	"fmt"
	"time"
)

const day = 24 * time.Hour

// maxWarning is the earliest that a warning precedes an expiry.
const maxWarning = 30 * day

// Soon reports whether a credential that is valid from start to end needs a warning at now. Tools
// such as cert-manager and certbot renew a certificate when a third of its lifetime is left, so the
// warning is limited to the last quarter.
func Soon(start, end, now time.Time) bool {
	return end.Sub(now) <= min(maxWarning, end.Sub(start)/4)
}

// Describe returns a predicate such as "expires in 3 days, at 2027-01-02T15:04:05Z".
func Describe(end, now time.Time) string {
	at := end.UTC().Format(time.RFC3339)
	switch left := end.Sub(now); {
	case left <= 0:
		return "expired at " + at
	case left < 2*day:
		return fmt.Sprintf("expires in %v, at %s", left.Round(time.Second), at)
	default:
		return fmt.Sprintf("expires in %d days, at %s", left/day, at)
	}
}
