package redis

import (
	"fmt"
	"strconv"
	"time"

	"github.com/belfry-io/belfry/core"
)

// shards is the number of Redis hashes that the records are spread over. It is part of the stored
// format. It equals core.DefaultStripes, so by default a record's shard is also its stripe and all
// keys of the record share one hash tag.
const shards = core.DefaultStripes

// metaTag identifies the {meta} hash tag, which is used for keys that belong to no shard. All other
// tags are shard or stripe numbers.
const metaTag = -1

// A layout builds the names of a store's Redis keys. Every name contains a hash tag, which is
// either {meta} or a shard or stripe number.
//
// A partition is a group of shards that share an epoch and an incident set, and that one script
// call can update. A single server has one partition. In a cluster, each shard is a partition.
type layout struct {
	prefix string

	// cluster selects the Redis Cluster layout, with one partition per shard. In a cluster, a
	// script call can only touch keys with the same hash tag.
	cluster bool

	// oneTag gives all keys the hash tag {meta}, for a sharded server behind a single endpoint.
	oneTag bool
}

// partitions returns the number of partitions.
func (l layout) partitions() int {
	if l.cluster {
		return shards
	}
	return 1
}

// partitionOf returns the partition that contains a shard.
func (l layout) partitionOf(shard int) int {
	if l.cluster {
		return shard
	}
	return 0
}

// tagOf returns the hash tag of a partition.
func (l layout) tagOf(partition int) int {
	if l.cluster {
		return partition
	}
	return metaTag
}

func shardOf(key string) int { return core.StripeOf(key, shards) }

func (l layout) epoch(partition int) string     { return l.of(partition) + "epoch" }
func (l layout) incidents(partition int) string { return l.of(partition) + "incidents" }
func (l layout) feed() string                   { return l.meta() + "feed" }

// of returns the prefix of a partition's epoch and incident keys.
func (l layout) of(partition int) string {
	if l.cluster {
		return l.tag(partition)
	}
	return l.meta()
}

func (l layout) meta() string { return l.prefix + ":{" + tagName(metaTag) + "}:" }

// state returns the name of the hash that maps record keys to their header and State. The scripts
// derive the names of the spec, keys, floor and log keys from this name.
func (l layout) state(shard int) string { return l.tag(shard) + "state" }

// spec returns the name of the hash that maps record keys to their Spec.
func (l layout) spec(shard int) string { return l.tag(shard) + "spec" }

// keys returns the name of the sorted set of a shard's record keys. All members have the same
// score, so List can read them in byte order.
func (l layout) keys(shard int) string { return l.tag(shard) + "keys" }

// floor returns the name of the key that holds the highest version of any record deleted from the
// shard.
func (l layout) floor(shard int) string { return l.tag(shard) + "floor" }

// log returns the name of the hash that maps slot numbers to the history entries of one record.
func (l layout) log(key string) string { return l.tag(shardOf(key)) + "log:" + key }

// due returns the name of a due index, which is a sorted set of record keys scored by due time in
// microseconds. The argument at is a value returned by index.
func (l layout) due(at int, queue string) string {
	if at < 0 {
		return l.tag(^at) + "stray:" + queue
	}
	return l.tag(at) + "due:" + queue
}

// index returns the number of the due index that holds a record. This is normally the record's
// stripe. In a cluster, all keys of a record must share one hash tag. A record whose stripe differs
// from its shard therefore goes into the shard's stray index, which has the number ^shard.
func (l layout) index(shard, stripe int) int {
	if l.cluster && stripe != shard {
		return ^shard
	}
	return stripe
}

// dueIndexes returns the numbers of the due indexes that can hold records of the given stripes. In
// a cluster this includes the stray index of every shard.
func (l layout) dueIndexes(stripes []int) []int {
	if !l.cluster {
		return stripes
	}
	dueIndexes := make([]int, 0, len(stripes)+shards)
	for _, n := range stripes {
		if n < shards {
			dueIndexes = append(dueIndexes, n)
		}
	}
	for shard := range shards {
		dueIndexes = append(dueIndexes, ^shard)
	}
	return dueIndexes
}

// tagOfIndex returns the hash tag used to route a read of a due index. On a single server it always
// returns metaTag, because every tag maps to that server and stripe numbers may exceed the number
// of tags.
func (l layout) tagOfIndex(index int) int {
	switch {
	case !l.cluster:
		return metaTag
	case index < 0:
		return ^index
	}
	return index
}

// tag returns the prefix of the keys of a shard or stripe.
func (l layout) tag(n int) string {
	if l.oneTag {
		return l.prefix + ":{meta}:" + strconv.Itoa(n) + ":"
	}
	return l.prefix + ":{" + strconv.Itoa(n) + "}:"
}

func tagName(n int) string {
	if n == metaTag {
		return "meta"
	}
	return strconv.Itoa(n)
}

// micros formats t for storage, as decimal microseconds since the Unix epoch.
func micros(t time.Time) string { return strconv.FormatInt(t.UnixMicro(), 10) }

// fromMicros parses a time formatted by micros. It also accepts a score that Redis formatted as a
// float.
func fromMicros(s string) (time.Time, error) {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		f, ferr := strconv.ParseFloat(s, 64)
		if ferr != nil {
			return time.Time{}, fmt.Errorf("time %q: %w", s, err)
		}
		n = int64(f)
	}
	return time.UnixMicro(n).UTC(), nil
}
