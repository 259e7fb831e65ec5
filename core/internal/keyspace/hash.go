package keyspace

// DefaultStripes is the number of stripes (shards of the due index) in a new store.
const DefaultStripes = 64

// StripeOf returns the stripe (the shard of the due index) to which a key belongs.
func StripeOf(key string, stripes int) int {
	return int(Hash(key) % uint64(stripes))
}

// AllStripes returns the numbers of the stripes of a store that has n of them.
func AllStripes(n int) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = i
	}
	return all
}

// Hash returns the FNV-1a hash of s with a final mixing step, so that keys that differ only
// in their last byte are also spread evenly. It must never change, because stripes and their
// assignment to pods depend on it.
func Hash(s string) uint64 { return Mix(addToHash(emptyHash, s)) }

const emptyHash = 14695981039346656037

func addToHash(h uint64, s string) uint64 {
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * 1099511628211
	}
	return h
}

// Mix spreads the entropy of x over all bits (the finaliser of MurmurHash3).
func Mix(x uint64) uint64 {
	x ^= x >> 33
	x *= 0xff51afd7ed558ccd
	x ^= x >> 33
	x *= 0xc4ceb9fe1a85ec53
	return x ^ x>>33
}

// Score ranks a session for a key. Each key ranks the sessions in its own random order, on which all
// pods agree (rendezvous hashing).
func Score(key, session string) uint64 { return Mix(Hash(key) ^ Hash(session)) }
