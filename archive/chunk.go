package archive

import (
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

// A chunk describes one object of a log. It records its position in the whole output, so a missing
// chunk shows as a gap and does not shift the line numbers.
type chunk struct {
	attempt      int
	token        uint64
	offset, size int64
	line, lines  int64 // newlines before the chunk, and in the chunk
	flags        int64
}

const (
	flagFinal   = 1 // the output ends with this chunk
	flagMidLine = 2 // the output up to the end of this chunk does not end with a newline
)

func (c *chunk) end() int64 { return c.offset + c.size }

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
	return c, c.name() == name && c.size <= chunkSize && c.lines <= c.size
}

// jobFolder returns the folder of a job's logs. It uses a hash, because a job ID may be too long
// for a file name, and may differ from another ID only in case.
func jobFolder(job string) string {
	sum := sha256.Sum256([]byte(job))
	return fmt.Sprintf("%s/%x", logsFolder, sum[:16])
}

func runFolder(job string, fire time.Time) string {
	return jobFolder(job) + "/" + fire.UTC().Format(fireLayout)
}
