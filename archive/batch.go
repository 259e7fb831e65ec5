package archive

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

const (
	day       = 24 * time.Hour
	dayLayout = "2006-01-02"
)

// A record is an entry in a batch. The shard of an outcome is derived from its job.
type record struct {
	Entry

	shard byte
}

// weight estimates the memory that the record occupies.
func (r *record) weight() int64 { return int64(len(r.ID) + len(r.Data) + 100) }

func shardOf(job string) byte { return hashOf(job)[0] }

// A shardSet is a bitmap in an object's name. It lets a reader skip the objects without a given job.
type shardSet [32]byte

func (s *shardSet) add(shard byte) { s[shard/8] |= 1 << (shard % 8) }

func (s *shardSet) has(shard byte) bool { return s[shard/8]&(1<<(shard%8)) != 0 }

// A batch describes an object that holds records of one day.
type batch struct {
	merged         bool  // compaction has sorted the batch by shard, and leaves it alone
	newest, oldest int64 // Unix microseconds
	shards         shardSet
	random         string
}

func batchOf(records []record) batch {
	b := batch{newest: records[0].Time.UnixMicro(), oldest: records[0].Time.UnixMicro(), random: rand.Text()[:16]}
	for i := range records {
		r := &records[i]
		b.newest, b.oldest = max(b.newest, r.Time.UnixMicro()), min(b.oldest, r.Time.UnixMicro())
		b.shards.add(r.shard)
	}
	return b
}

// name returns the object's name. Batches sort by their newest time, and merged batches sort last. A
// listing that misses a batch because compaction has deleted it therefore still finds the replacement.
func (b *batch) name() string {
	kind := "b"
	if b.merged {
		kind = "m"
	}
	return fmt.Sprintf("%s-%d-%d-%x-%s%s", kind, b.newest, b.oldest, b.shards, b.random, suffix)
}

// parseBatch is the inverse of [batch.name].
func parseBatch(name string) (b batch, ok bool) {
	parts := strings.Split(strings.TrimSuffix(name, suffix), "-")
	if len(parts) != 5 {
		return b, false
	}
	// The comparison with name rejects every malformed part.
	b.merged, b.random = parts[0] == "m", parts[4]
	b.newest, _ = strconv.ParseInt(parts[1], 10, 64)
	b.oldest, _ = strconv.ParseInt(parts[2], 10, 64)
	shards, _ := hex.DecodeString(parts[3])
	copy(b.shards[:], shards)
	return b, b.name() == name
}

// encodeRecords encodes each record as its shard, its time in Unix nanoseconds, and its ID and data
// with their lengths. Integers are big-endian.
func encodeRecords(records []record) []byte {
	var data []byte
	for i := range records {
		r := &records[i]
		data = binary.BigEndian.AppendUint64(append(data, r.shard), uint64(r.Time.UnixNano()))
		data = append(binary.BigEndian.AppendUint32(data, uint32(len(r.ID))), r.ID...)
		data = append(binary.BigEndian.AppendUint32(data, uint32(len(r.Data))), r.Data...)
	}
	return data
}

var errTruncated = errors.New("a record is truncated")

func decodeRecords(data []byte) ([]record, error) {
	var records []record
	for len(data) > 0 {
		if len(data) < 9 {
			return nil, errTruncated
		}
		r := record{
			shard: data[0],
			Time:  time.Unix(0, int64(binary.BigEndian.Uint64(data[1:]))).UTC(),
		}
		data = data[9:]
		var fields [2][]byte
		for i := range fields {
			if len(data) < 4 || int64(binary.BigEndian.Uint32(data)) > int64(len(data)-4) {
				return nil, errTruncated
			}
			end := 4 + int(binary.BigEndian.Uint32(data))
			fields[i], data = data[4:end:end], data[end:]
		}
		r.ID, r.Data = string(fields[0]), fields[1]
		records = append(records, r)
	}
	return records, nil
}
