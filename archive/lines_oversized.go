package archive

import (
	"bytes"
	"slices"
)

// A line is oversized if reading it takes more than lineBytes or lineRequests. Such a line is usually
// a progress bar, and a page without a search reads only endBytes or endRequests at each of its ends.
// The same applies to output that keeps redrawing several lines without adding one.
const (
	lineBytes    = 8 << 20
	lineRequests = 256
	endBytes     = chunkSize
	endRequests  = 16
)

// A readBudget limits the cost of reading chunks.
type readBudget struct {
	bytes    int64
	requests int
}

// covers returns how many of the chunks, counted from the first, b can pay for. The chunks may be in
// reverse order.
func (b readBudget) covers(chunks []chunk) int {
	for i := range chunks {
		c := &chunks[i]
		b.bytes -= c.size
		if i == 0 || c.at.segment == "" || c.at.segment != chunks[i-1].at.segment {
			b.requests--
		}
		if b.bytes < 0 || b.requests < 0 {
			return i
		}
	}
	return len(chunks)
}

// abridge omits the middle of each oversized line. It returns the remaining chunks, and a map from the
// offset of each chunk that follows an omission to the first line that the omitted output can change.
func abridge(chunks []chunk) (kept []chunk, resumes map[int64]int64) {
	lineBudget := readBudget{bytes: lineBytes, requests: lineRequests}
	endBudget := readBudget{bytes: endBytes, requests: endRequests}
	resumes = map[int64]int64{}
	for len(chunks) > 0 {
		n := 1
		for n < len(chunks) && chunks[n].last == chunks[0].first {
			n++
		}
		line := chunks[:n]
		chunks = chunks[n:]
		if lineBudget.covers(line) == n {
			kept = append(kept, line...)
			continue
		}
		reversed := slices.Clone(line)
		slices.Reverse(reversed)
		tail := line[n-max(1, endBudget.covers(reversed)):]
		kept = append(kept, line[:endBudget.covers(line)]...)
		kept = append(kept, tail...)
		reach := 0
		for i := range line {
			reach = max(reach, line[i].motion().reach)
		}
		resumes[tail[0].offset] = tail[0].first - int64(reach)
	}
	return kept, resumes
}

// resume prepares the output that follows an omission. If a carriage return follows, the line is
// being redrawn, so rendering continues there. Otherwise an ellipsis marks the omission.
func resume(data []byte) []byte {
	const reset = "\x1b[m" // also ends an escape sequence that the omission has cut
	at := bytes.IndexByte(data, '\r')
	if at >= 0 {
		return slices.Concat([]byte(reset), data[at:])
	}
	return slices.Concat([]byte(reset+" [...] "), data)
}
