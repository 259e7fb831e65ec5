package core

import (
	"crypto/rand"
	"encoding/base32"
	"strings"
)

// Keys and key prefixes of the engine's records. Session keys begin with [SessionPrefix].
const (
	metaKey    = "belfry"
	jobPrefix  = "job/"
	lockPrefix = "lock/"

	groupPrefix = "group/"

	calendarPrefix = "calendar/"
	queuePrefix    = "queue/"
	tokenPrefix    = "token/"
	maintenanceKey = "maintenance"
)

// DefaultStripes is the number of stripes (shards of the due index) in a new store. The actual
// number is recorded in the store's metadata record. It is the same for all pods and never changes.
const DefaultStripes = 64

// StripeOf returns the stripe (the shard of the due index) to which a key belongs. The result is in
// the range 0 to n-1. StripeOf computes the FNV-1a hash of the key, mixes the bits, and takes the
// result modulo n. Stored data depends on this algorithm, so it must never change.
func StripeOf(key string, n int) int {
	return int(hashString(key) % uint64(n)) //nolint:gosec // n is 1 to 4096
}

// hashString returns the FNV-1a hash of s with a final mixing step, so that keys that differ only
// in their last byte are also spread evenly. It must never change, because stripes and their
// assignment to pods depend on it.
func hashString(s string) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * 1099511628211
	}
	return mix(h)
}

// mix spreads the entropy of x over all bits (the finaliser of MurmurHash3).
func mix(x uint64) uint64 {
	x ^= x >> 33
	x *= 0xff51afd7ed558ccd
	x ^= x >> 33
	x *= 0xc4ceb9fe1a85ec53
	return x ^ x>>33
}

// newID returns a globally unique ID: 80 random bits encoded as 16 letters and digits.
func newID() string {
	var b [10]byte
	_, _ = rand.Read(b[:]) // never fails
	return strings.ToLower(base32.HexEncoding.EncodeToString(b[:]))
}
