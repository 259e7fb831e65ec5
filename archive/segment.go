package archive

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A segment is an object that holds small chunks of many logs, whose fire times are on one day. It
// consists of Zstandard frames. The first frame is the index, and the others hold the output.
//
// The index has one entry for each chunk, sorted by run and position. An entry is the job's hash,
// followed by these unsigned varints: the fire time in microseconds since midnight, the attempt,
// the token, the offset, the size, the first line, the number of lines and the flags. A last varint
// is the compressed size of the frame that the chunk begins, or 0 if the chunk continues a frame.
type segment struct {
	day         time.Time
	written     int64 // Unix microseconds; the age of the segment counts from here
	full        bool  // compaction leaves the segment alone
	first, last int64 // range of the fire times, in microseconds since midnight
	shards      shardSet
	indexSize   int64 // compressed
	random      string
}

const (
	segmentsFolder = "segments"
	frameSize      = 256 << 10 // a frame ends when it has this many bytes of output
	entryWeight    = 128       // estimates the memory for a chunk, without its output
)

// A packedChunk is a chunk of a run, with its output.
type packedChunk struct {
	loadedChunk

	run runID
}

func (p *packedChunk) weight() int64 { return p.size + entryWeight }

// A placement is the position of a chunk in a segment. It is zero for a chunk that is an object.
type placement struct {
	segment string // key
	frame   span
	skip    int64 // bytes of output that precede the chunk in the frame
}

// key returns the segment's key. It starts with the time of writing, so a listing that misses a
// segment because compaction has deleted it still finds the replacement.
func (s *segment) key() string {
	kind := "b"
	if s.full {
		kind = "m"
	}
	return fmt.Sprintf("%s/%s/%016d-%s-%d-%d-%x-%d-%s%s",
		segmentsFolder, s.day.Format(dayLayout), s.written, kind, s.first, s.last, s.shards, s.indexSize, s.random, suffix)
}

// parseSegment is the inverse of [segment.key].
func parseSegment(key string) (s segment, ok bool) {
	day, name, _ := strings.Cut(strings.TrimPrefix(key, segmentsFolder+"/"), "/")
	parts := strings.Split(strings.TrimSuffix(name, suffix), "-")
	if len(parts) != 7 {
		return s, false
	}
	// The comparison with key rejects every malformed part.
	s.day, _ = time.Parse(dayLayout, day)
	s.written, _ = strconv.ParseInt(parts[0], 10, 64)
	s.full = parts[1] == "m"
	s.first, _ = strconv.ParseInt(parts[2], 10, 64)
	s.last, _ = strconv.ParseInt(parts[3], 10, 64)
	shards, _ := hex.DecodeString(parts[4])
	copy(s.shards[:], shards)
	s.indexSize, _ = strconv.ParseInt(parts[5], 10, 64)
	s.random = parts[6]
	return s, s.key() == key && s.indexSize > 0 && s.indexSize <= maxObject
}

// mayHold reports whether the segment can have chunks of a run.
func (s *segment) mayHold(run runID) bool {
	fire := run.fire - s.day.UnixMicro()
	return s.shards.has(run.shard()) && s.first <= fire && fire <= s.last
}

// encodeSegment returns the segment that holds some chunks of one day. It reorders the chunks and
// omits duplicates.
func (a *Archive) encodeSegment(chunks []packedChunk, written int64, full bool) newObject {
	slices.SortFunc(chunks, func(a, b packedChunk) int {
		return cmp.Or(bytes.Compare(a.run.job[:], b.run.job[:]), cmp.Compare(a.run.fire, b.run.fire), compareChunks(a.chunk, b.chunk))
	})
	chunks = slices.CompactFunc(chunks, func(a, b packedChunk) bool {
		return a.run == b.run && compareChunks(a.chunk, b.chunk) == 0
	})
	s := segment{day: chunks[0].run.day(), written: written, full: full, first: day.Microseconds(), random: rand.Text()[:16]}
	var entries, frames, output []byte
	for len(chunks) > 0 {
		output = output[:0]
		n := 0
		for n < len(chunks) && len(output) < frameSize {
			output = append(output, chunks[n].data...)
			n++
		}
		start := len(frames)
		frames = a.encoder().EncodeAll(output, frames)
		frameLength := int64(len(frames) - start)
		for i := range chunks[:n] {
			entries = s.appendEntry(entries, &chunks[i], frameLength)
			frameLength = 0
		}
		chunks = chunks[n:]
	}
	data := a.encoder().EncodeAll(entries, nil)
	s.indexSize = int64(len(data))
	return newObject{key: s.key(), data: append(data, frames...)}
}

// appendEntry appends a chunk's entry to an index, and widens the segment's description to match.
func (s *segment) appendEntry(entries []byte, c *packedChunk, frameLength int64) []byte {
	fire := c.run.fire - s.day.UnixMicro()
	s.first = min(s.first, fire)
	s.last = max(s.last, fire)
	s.shards.add(c.run.shard())

	entries = append(entries, c.run.job[:]...)
	for _, n := range []int64{fire, int64(c.attempt), int64(c.token), c.offset, c.size, c.line, c.lines, c.flags, frameLength} {
		entries = binary.AppendUvarint(entries, uint64(n))
	}
	return entries
}

var errBadIndex = errors.New("its index is malformed")

// decodeIndex passes each entry of the segment's decompressed index to visit.
func (s *segment) decodeIndex(entries []byte, visit func(runID, chunk)) error {
	at := placement{segment: s.key(), frame: span{offset: s.indexSize}}
	for len(entries) > 0 {
		var run runID
		entries = entries[copy(run.job[:], entries):]
		var fields [9]int64
		for i := range fields {
			n, length := binary.Uvarint(entries)
			if length <= 0 || n >= 1<<59 && i != 2 { // only the token may use all bits
				return errBadIndex
			}
			fields[i] = int64(n)
			entries = entries[length:]
		}
		if frameLength := fields[8]; frameLength > 0 {
			at.frame = span{offset: at.frame.end(), size: frameLength}
			at.skip = 0
		}
		run.fire = s.day.UnixMicro() + fields[0]
		c := chunk{
			attempt: int(fields[1]),
			token:   uint64(fields[2]),
			offset:  fields[3],
			size:    fields[4],
			line:    fields[5],
			lines:   fields[6],
			flags:   fields[7],
			at:      at,
		}
		if !c.plausible() || at.frame.size == 0 || at.frame.end() > maxObject {
			return errBadIndex
		}
		visit(run, c)
		at.skip += c.size
	}
	return nil
}
