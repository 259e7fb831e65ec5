package archive

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"
	"time"
)

const (
	logsFolder = "logs"
	suffix     = ".zst"
	chunkSize  = 1 << 20 // maximum bytes of output in one chunk
	fireLayout = "20060102T150405.000000Z"
)

// A chunk describes a part of a log, which is either an object or an entry of a segment. It records
// its position in the whole output, so a missing chunk shows as a gap and does not shift the line
// numbers.
type chunk struct {
	attempt      int
	token        uint64
	offset, size int64
	line, lines  int64 // newlines before the chunk, and in the chunk
	flags        int64 // the upper bits hold a [motion]
	at           placement

	// The numbers of the log's last visible line at the start and the end of the chunk. They are set
	// only in an [index].
	first, last int64
}

const (
	flagFinal   = 1 // the output ends with this chunk
	flagMidLine = 2 // the output up to the end of this chunk has text in its last line
)

func (c *chunk) end() int64 { return c.offset + c.size }

func (c *chunk) plausible() bool { return c.size <= chunkSize && c.lines <= c.size }

// compareChunks orders the chunks of a run by attempt and position.
func compareChunks(a, b chunk) int {
	return cmp.Or(
		cmp.Compare(a.attempt, b.attempt),
		cmp.Compare(a.token, b.token),
		cmp.Compare(a.offset, b.offset),
		cmp.Compare(a.size, b.size),
		cmp.Compare(a.flags, b.flags),
	)
}

func (c *chunk) name() string {
	return fmt.Sprintf("%d-%d-%015d-%d-%d-%d-%d%s", c.attempt, c.token, c.offset, c.size, c.line, c.lines, c.flags, suffix)
}

// parseChunk is the inverse of [chunk.name].
func parseChunk(name string) (c chunk, ok bool) {
	parts := strings.Split(strings.TrimSuffix(name, suffix), "-")
	if len(parts) != 7 {
		return c, false
	}
	// The comparison with name rejects every part that is not a number.
	c.attempt, _ = strconv.Atoi(parts[0])
	c.token, _ = strconv.ParseUint(parts[1], 10, 64)
	for i, field := range []*int64{&c.offset, &c.size, &c.line, &c.lines, &c.flags} {
		*field, _ = strconv.ParseInt(parts[2+i], 10, 60)
	}
	return c, c.name() == name && c.plausible()
}

// A jobHash stands for a job's ID, which may be too long for a file name, and may differ from
// another ID only in case.
type jobHash [16]byte

func hashOf(job string) jobHash {
	sum := sha256.Sum256([]byte(job))
	return jobHash(sum[:16])
}

// folder returns the folder of the job's chunks that are objects.
func (h jobHash) folder() string { return fmt.Sprintf("%s/%x", logsFolder, h[:]) }

// A runID identifies a run in the archive.
type runID struct {
	job  jobHash
	fire int64 // Unix microseconds
}

func idOfRun(job string, fire time.Time) runID {
	return runID{job: hashOf(job), fire: fire.UnixMicro()}
}

func (r runID) shard() byte { return r.job[0] }

func (r runID) fireTime() time.Time { return time.UnixMicro(r.fire).UTC() }

func (r runID) day() time.Time { return r.fireTime().Truncate(day) }

func (r runID) folder() string { return r.job.folder() + "/" + r.fireTime().Format(fireLayout) }
