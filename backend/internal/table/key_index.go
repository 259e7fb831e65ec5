package table

import (
	"hash/maphash"
	"math/bits"
)

// An index maps keys to records. It is a chained hash table that uses linear hashing: it grows by
// splitting one bucket per insertion, so no write has to wait for a full rehash. A Go map with
// string keys would take 52 bytes per record. The index takes 4 bytes, plus 8 in the record.
//
// The hash has a random seed to prevent hash flooding. The seed affects only the layout of the
// chains, so tables that applied the same batches return the same results.
type index struct {
	records *records
	seed    maphash.Seed
	chunks  []*[bucketChunk]id // the first record of each bucket
	buckets uint32
}

const bucketChunk = 1 << 10

// newIndex returns an empty index.
func newIndex(rs *records) index {
	return index{records: rs, seed: maphash.MakeSeed(), chunks: []*[bucketChunk]id{new([bucketChunk]id)}, buckets: 1}
}

// hash returns the 32-bit hash of a key, as stored in its record.
func (x *index) hash(key string) uint32 { return uint32(maphash.String(x.seed, key)) }

// bucket returns the head of the chain for a hash. The low bits of the hash select the bucket. If
// that bucket has not been created yet, one bit fewer is used.
func (x *index) bucket(hash uint32) *id {
	mask := uint32(1)<<bits.Len32(x.buckets-1) - 1
	b := hash & mask
	if b >= x.buckets {
		b &= mask >> 1
	}
	return x.at(b)
}

// at returns the head of bucket b.
func (x *index) at(b uint32) *id { return &x.chunks[b/bucketChunk][b%bucketChunk] }

// find returns the record with the given key and hash, or none if there is no such record.
func (x *index) find(key string, hash uint32) id {
	return x.findKey(x.findHash(x.first(hash), hash), key, hash)
}

// first returns the first record in the chain for a hash.
func (x *index) first(hash uint32) id { return *x.bucket(hash) }

// findHash returns the first record with the given hash in the chain that starts at i.
func (x *index) findHash(i id, hash uint32) id {
	for i != none {
		r := x.records.at(i)
		if r.hash == hash {
			break
		}
		i = r.next
	}
	return i
}

// findKey returns the record with the given key in the chain that starts at i. Record i must have
// the given hash.
func (x *index) findKey(i id, key string, hash uint32) id {
	for i != none && string(x.records.key(i)) != key {
		i = x.findHash(x.records.at(i).next, hash)
	}
	return i
}

// add inserts a record. Its key must not be in the index.
func (x *index) add(i id, hash uint32) {
	r := x.records.at(i)
	r.hash = hash
	x.push(i, r)
	if int(x.buckets) < x.records.n {
		x.split()
	}
}

// push inserts a record at the head of its chain.
func (x *index) push(i id, r *record) {
	b := x.bucket(r.hash)
	r.next, *b = *b, i
}

// split adds a bucket and rehashes one existing bucket. That bucket's number is the new bucket's
// number with the highest bit cleared.
func (x *index) split() {
	old := x.at(x.buckets &^ (1 << (bits.Len32(x.buckets) - 1)))
	if x.buckets%bucketChunk == 0 {
		x.chunks = append(x.chunks, new([bucketChunk]id))
	}
	x.buckets++
	chain := *old
	*old = none
	for chain != none {
		i, r := chain, x.records.at(chain)
		chain = r.next
		x.push(i, r)
	}
}

// remove unlinks a record from its chain.
func (x *index) remove(i id) {
	r := x.records.at(i)
	at := x.bucket(r.hash)
	for *at != i {
		at = &x.records.at(*at).next
	}
	*at = r.next
}
