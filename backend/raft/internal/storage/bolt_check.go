package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
)

// bbolt memory-maps its file and trusts the contents. A corrupt page makes it panic in one of its
// own goroutines, and a truncated file causes a memory fault. Neither can be recovered, so this
// file checks the database with ordinary reads first.
//
// The check covers what bbolt relies on: the checksums of the meta pages, the file length, the ID,
// type and bounds of each page, and the key order. It also checks that no page is referenced twice.
// It supports version 2 of the bbolt format.

const (
	pageHeader  = 16 // bytes: ID 8, flags 2, count 2, overflow 4
	pageElement = 16 // bytes in a branch: offset 4, key 4, page 8; in a leaf: flags 4, offset 4, key 4, value 4
	pageBranch  = 0x01
	pageLeaf    = 0x02
	boltMagic   = 0xED0CDAED
	boltVersion = 2
	boltMeta    = 64   // bytes of a meta page after the header; the last 8 are an FNV-1a checksum
	leafBucket  = 0x01 // flag of a leaf element whose value is a bucket
	bucketSize  = 16   // bytes: root page 8, sequence 8; the page of an inline bucket follows
	maxDepth    = 64
	pageMin     = 1 << 10
	pageMax     = 1 << 24
)

var errDBCorrupt = errors.New("the database is corrupt")

// metaPage holds the fields of a bbolt meta page.
type metaPage struct {
	size  int64  // page size in bytes
	root  uint64 // page of the root bucket
	pages uint64 // number of pages in use; the file must have at least this many
	tx    uint64
}

// A pageChecker checks the pages of a bbolt file. It calls onValue for every value in a top-level
// bucket.
type pageChecker struct {
	r       io.ReaderAt
	meta    metaPage
	seen    []uint64 // bitmap of visited pages
	onValue func(bucket, key []byte, size int)
}

// checkPages checks a bbolt file of the given length. It returns errDBCorrupt or a read error.
func checkPages(r io.ReaderAt, length int64, onValue func(bucket, key []byte, size int)) error {
	meta, err := readMeta(r, length)
	if err != nil {
		return err
	}
	if int64(meta.pages) > length/meta.size {
		return fmt.Errorf("%w: the file is truncated: it has %d bytes, but needs %d pages of %d bytes", errDBCorrupt, length, meta.pages, meta.size)
	}
	w := &pageChecker{r: r, meta: meta, seen: make([]uint64, meta.pages/64+1), onValue: onValue}
	return w.page(meta.root, nil, keyRange{}, 0)
}

// readMeta returns the newer of the two meta pages, which transactions write alternately.
//
// bbolt accepts a file with one valid meta page, but readMeta requires both. A power failure leaves
// a sector with either its old or its new content, so an invalid meta page indicates corruption.
// Falling back to the other page could lose the latest vote or log entry.
func readMeta(r io.ReaderAt, length int64) (metaPage, error) {
	a, ok := metaAt(r, 0, length)
	if !ok {
		return metaPage{}, fmt.Errorf("%w: meta page 0 is invalid", errDBCorrupt)
	}
	b, ok := metaAt(r, a.size, length)
	if !ok || a.size != b.size {
		return metaPage{}, fmt.Errorf("%w: meta page 1 is invalid", errDBCorrupt)
	}
	if a.tx != b.tx+1 && b.tx != a.tx+1 {
		return metaPage{}, fmt.Errorf("%w: the transaction IDs in the two meta pages (%d and %d) are not consecutive", errDBCorrupt, a.tx, b.tx)
	}
	if a.tx > b.tx {
		return a, nil
	}
	return b, nil
}

func metaAt(r io.ReaderAt, at, length int64) (metaPage, bool) {
	b := make([]byte, pageHeader+boltMeta)
	if at+int64(len(b)) > length {
		return metaPage{}, false
	}
	if _, err := r.ReadAt(b, at); err != nil {
		return metaPage{}, false
	}
	b = b[pageHeader:]
	le := binary.LittleEndian
	sum := fnv.New64a()
	_, _ = sum.Write(b[:boltMeta-8])
	if le.Uint32(b) != boltMagic || le.Uint32(b[4:]) != boltVersion || le.Uint64(b[boltMeta-8:]) != sum.Sum64() {
		return metaPage{}, false
	}
	m := metaPage{size: int64(le.Uint32(b[8:])), root: le.Uint64(b[16:]), pages: le.Uint64(b[40:]), tx: le.Uint64(b[48:])}
	return m, m.size >= pageMin && m.size <= pageMax
}

// A keyRange bounds the keys of a page: min <= key < max. A nil bound means no limit.
type keyRange struct{ min, max []byte }

// page checks a page and its descendants. The bucket is nil at the top level, where all values are
// buckets.
func (w *pageChecker) page(id uint64, bucket []byte, limits keyRange, depth int) error {
	if depth > maxDepth {
		return fmt.Errorf("%w: page %d is nested too deeply", errDBCorrupt, id)
	}
	b, err := w.read(id)
	if err != nil {
		return err
	}
	return w.content(id, b, bucket, limits, depth)
}

// read returns a page together with its overflow pages, and marks them all as visited.
func (w *pageChecker) read(id uint64) ([]byte, error) {
	if id < 2 || id >= w.meta.pages {
		return nil, fmt.Errorf("%w: page %d does not exist", errDBCorrupt, id)
	}
	head := make([]byte, pageHeader)
	if err := w.readAt(head, id); err != nil {
		return nil, err
	}
	if got := binary.LittleEndian.Uint64(head); got != id {
		return nil, fmt.Errorf("%w: the header of page %d contains the wrong page ID (%d)", errDBCorrupt, id, got)
	}
	overflow := uint64(binary.LittleEndian.Uint32(head[12:]))
	if overflow >= w.meta.pages-id {
		return nil, fmt.Errorf("%w: page %d extends past the end of the file", errDBCorrupt, id)
	}
	for i := id; i <= id+overflow; i++ {
		if w.seen[i/64]&(1<<(i%64)) != 0 {
			return nil, fmt.Errorf("%w: page %d is used twice", errDBCorrupt, i)
		}
		w.seen[i/64] |= 1 << (i % 64)
	}
	b := make([]byte, (int64(overflow)+1)*w.meta.size)
	return b, w.readAt(b, id)
}

func (w *pageChecker) readAt(b []byte, id uint64) error {
	if _, err := w.r.ReadAt(b, int64(id)*w.meta.size); err != nil {
		return fmt.Errorf("read page %d: %w", id, err)
	}
	return nil
}

// content checks the bytes of a page. The page may be an inline bucket inside a value.
func (w *pageChecker) content(id uint64, b, bucket []byte, limits keyRange, depth int) error {
	flags, count := binary.LittleEndian.Uint16(b[8:]), int(binary.LittleEndian.Uint16(b[10:]))
	if flags != pageBranch && flags != pageLeaf {
		return fmt.Errorf("%w: page %d has the unexpected type %#x", errDBCorrupt, id, flags)
	}
	if pageHeader+count*pageElement > len(b) {
		return fmt.Errorf("%w: page %d is too small for %d elements", errDBCorrupt, id, count)
	}
	if count == 0 && len(bytes.Trim(b[pageHeader:min(len(b), pageHeader+pageElement)], "\x00")) > 0 {
		return fmt.Errorf("%w: page %d contains data, but its header says that it has no elements", errDBCorrupt, id)
	}
	if flags == pageLeaf {
		return w.leaf(id, b, count, bucket, limits, depth)
	}
	return w.branch(id, b, count, bucket, limits, depth)
}

func (w *pageChecker) branch(id uint64, b []byte, count int, bucket []byte, limits keyRange, depth int) error {
	if count == 0 {
		return fmt.Errorf("%w: branch page %d has no children", errDBCorrupt, id)
	}
	keys, pages := make([][]byte, count), make([]uint64, count)
	end := pageHeader + count*pageElement
	for i := range count {
		e := b[pageHeader+i*pageElement:]
		key, _, ok := readElement(b, i, &end, binary.LittleEndian.Uint32(e), binary.LittleEndian.Uint32(e[4:]), 0)
		if !ok {
			return fmt.Errorf("%w: element %d of page %d has an invalid offset or size", errDBCorrupt, i, id)
		}
		keys[i], pages[i] = key, binary.LittleEndian.Uint64(e[8:])
	}
	if err := checkKeyOrder(id, keys, limits); err != nil {
		return err
	}
	for i := range count {
		below := keyRange{keys[i], limits.max}
		if i+1 < count {
			below.max = keys[i+1]
		}
		if err := w.page(pages[i], bucket, below, depth+1); err != nil {
			return err
		}
	}
	return nil
}

func (w *pageChecker) leaf(id uint64, b []byte, count int, bucket []byte, limits keyRange, depth int) error {
	keys, values, buckets := make([][]byte, count), make([][]byte, count), make([]bool, count)
	end := pageHeader + count*pageElement
	for i := range count {
		e := b[pageHeader+i*pageElement:]
		le := binary.LittleEndian
		key, value, ok := readElement(b, i, &end, le.Uint32(e[4:]), le.Uint32(e[8:]), le.Uint32(e[12:]))
		if !ok {
			return fmt.Errorf("%w: element %d of page %d has an invalid offset or size", errDBCorrupt, i, id)
		}
		keys[i], values[i], buckets[i] = key, value, le.Uint32(e)&leafBucket != 0
		if (bucket == nil) != buckets[i] {
			return fmt.Errorf("%w: element %d of page %d has the wrong type", errDBCorrupt, i, id)
		}
	}
	if err := checkKeyOrder(id, keys, limits); err != nil {
		return err
	}
	for i := range count {
		if !buckets[i] {
			w.onValue(bucket, keys[i], len(values[i]))
			continue
		}
		if err := w.bucket(id, keys[i], values[i], depth); err != nil {
			return err
		}
	}
	return nil
}

// bucket checks the pages of a bucket. A small bucket has a single page that is stored inline in
// its value.
func (w *pageChecker) bucket(id uint64, name, value []byte, depth int) error {
	if len(value) < bucketSize {
		return fmt.Errorf("%w: page %d has a bucket without a header", errDBCorrupt, id)
	}
	if root := binary.LittleEndian.Uint64(value); root != 0 {
		return w.page(root, name, keyRange{}, depth+1)
	}
	inline := value[bucketSize:]
	if len(inline) < pageHeader || binary.LittleEndian.Uint64(inline) != 0 {
		return fmt.Errorf("%w: page %d has an inline bucket whose contents are missing or invalid", errDBCorrupt, id)
	}
	return w.content(id, inline, name, keyRange{}, depth+1)
}

// readElement returns the key and the value of element i of a page. The offset is relative to the
// element. The data must start at *last, where the previous element's data ends, because a gap
// means that an element is missing.
func readElement(b []byte, i int, last *int, offset, keySize, valueSize uint32) (key, value []byte, ok bool) {
	at := int64(pageHeader+i*pageElement) + int64(offset)
	mid, end := at+int64(keySize), at+int64(keySize)+int64(valueSize)
	if at != int64(*last) || end > int64(len(b)) || keySize == 0 {
		return nil, nil, false
	}
	*last = int(end)
	return b[at:mid:mid], b[mid:end:end], true
}

func checkKeyOrder(id uint64, keys [][]byte, limits keyRange) error {
	for i, key := range keys {
		low := limits.min != nil && bytes.Compare(key, limits.min) < 0
		high := limits.max != nil && bytes.Compare(key, limits.max) >= 0
		if low || high || (i > 0 && bytes.Compare(keys[i-1], key) >= 0) {
			return fmt.Errorf("%w: key %d of page %d is out of order", errDBCorrupt, i, id)
		}
	}
	return nil
}
