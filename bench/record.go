package bench

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"
)

// A record describes one execution as seen by its handler. Times are Unix nanoseconds on the pod's
// clock.
type record struct {
	job     uint32
	attempt uint32
	fire    int64
	start   int64
	end     int64
	token   uint64
}

// A recorder buffers records in memory, because writing tens of thousands per second would distort
// the measurement. It is safe for concurrent use.
type recorder struct {
	mu     sync.Mutex
	chunks [][]record // fixed-size chunks, so that growing never copies records
	file   *os.File   // if not nil, records are written here immediately instead of buffered
	err    error      // first error from writing to file
}

const chunkSize = 4096

func (r *recorder) add(x record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.file != nil {
		r.save(x)
		return
	}
	last := len(r.chunks) - 1
	if last < 0 || len(r.chunks[last]) == chunkSize {
		r.chunks = append(r.chunks, make([]record, 0, chunkSize))
		last++
	}
	r.chunks[last] = append(r.chunks[last], x)
}

// buffered returns the number of records in memory.
func (r *recorder) buffered() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	total := 0
	for _, chunk := range r.chunks {
		total += len(chunk)
	}
	return total
}

const (
	// recordsMagic is the header of a records file. Its last byte is the format version.
	recordsMagic = "belfryb\x01"
	recordSize   = 40
)

// stream makes the recorder write each record to path immediately. Each record is a single write,
// so killing the process cannot leave a partial record.
func (r *recorder) stream(path string) error {
	f, err := os.Create(path)
	if err != nil {
		return fmt.Errorf("create records: %w", err)
	}
	if _, err := f.WriteString(recordsMagic); err != nil {
		return errors.Join(fmt.Errorf("write records: %w", err), f.Close())
	}
	r.file = f
	return nil
}

// write saves the buffered records to path, or closes the file if the recorder is streaming. The
// file consists of recordsMagic followed by 40-byte little-endian records.
func (r *recorder) write(path string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.file == nil {
		if err := r.stream(path); err != nil {
			return err
		}
	}
	for _, chunk := range r.chunks {
		r.save(chunk...)
	}
	return errors.Join(r.err, r.file.Close())
}

// save appends records to the file in a single write.
func (r *recorder) save(records ...record) {
	b := make([]byte, 0, len(records)*recordSize)
	for i := range records {
		b = records[i].append(b)
	}
	if _, err := r.file.Write(b); err != nil && r.err == nil {
		r.err = fmt.Errorf("write records: %w", err)
	}
}

func (x *record) append(b []byte) []byte {
	b = binary.LittleEndian.AppendUint32(b, x.job)
	b = binary.LittleEndian.AppendUint32(b, x.attempt)
	b = binary.LittleEndian.AppendUint64(b, uint64(x.fire))
	b = binary.LittleEndian.AppendUint64(b, uint64(x.start))
	b = binary.LittleEndian.AppendUint64(b, uint64(x.end))
	return binary.LittleEndian.AppendUint64(b, x.token)
}

func decodeRecord(b []byte) record {
	return record{
		job:     binary.LittleEndian.Uint32(b),
		attempt: binary.LittleEndian.Uint32(b[4:]),
		fire:    int64(binary.LittleEndian.Uint64(b[8:])),
		start:   int64(binary.LittleEndian.Uint64(b[16:])),
		end:     int64(binary.LittleEndian.Uint64(b[24:])),
		token:   binary.LittleEndian.Uint64(b[32:]),
	}
}

// readRecords returns the records in a file whose fire times are within the window. A truncated
// file is an error, because the lost records would be counted as missing triggers.
func readRecords(path string, window span) ([]record, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read records: %w", err)
	}
	data, ok := bytes.CutPrefix(data, []byte(recordsMagic))
	if !ok {
		return nil, fmt.Errorf("%s does not contain execution records in a supported format", path)
	}
	if rest := len(data) % recordSize; rest != 0 {
		return nil, fmt.Errorf("the last execution record of %s is truncated (got %d bytes, want %d)", path, rest, recordSize)
	}
	var all []record
	for b := range slices.Chunk(data, recordSize) {
		if x := decodeRecord(b); window.has(x.fire) {
			all = append(all, x)
		}
	}
	return all, nil
}

// countRecords returns the number of records in a file that a pod may still be streaming to.
func countRecords(path string) (int, error) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, fmt.Errorf("count records: %w", err)
	}
	return int((info.Size() - int64(len(recordsMagic))) / recordSize), nil
}

func nanoTime(ns int64) time.Time { return time.Unix(0, ns).UTC() }
