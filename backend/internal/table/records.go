package table

// records stores all records by id. It allocates them in chunks, so growing never copies a record.
// Ids are reused, and chunks are never freed. A record contains no pointers, so the garbage
// collector does not scan the chunks.
type records struct {
	values values
	chunks []*[recordChunk]record
	last   id // highest id ever allocated
	free   id // head of the free list, which is linked through record.next
	n      int
}

// An id identifies a record. Ids start at 1.
type id uint32

const (
	none        id = 0
	recordChunk    = 1 << 10
)

// A record is the fixed-size, 32-byte part of a stored record. The due time is stored only in the
// due index. The history is stored separately, because most records have none.
type record struct {
	version uint64
	head    ref // key and spec, which rarely change
	state   ref
	part    int32  // number of the record's partition
	pos     int32  // leaf number * maxLeaf + index in the leaf; -1 if there is no due time
	hash    uint32 // hash of the key
	next    id     // next record in the hash chain or the free list
}

// at returns the record with id i.
func (rs *records) at(i id) *record { return &rs.chunks[i/recordChunk][i%recordChunk] }

// alloc allocates an empty record and returns its id.
func (rs *records) alloc() id {
	rs.n++
	i := rs.free
	if i == none {
		rs.last++
		i = rs.last
		if int(i/recordChunk) == len(rs.chunks) {
			rs.chunks = append(rs.chunks, new([recordChunk]record))
		}
	}
	r := rs.at(i)
	rs.free = r.next
	*r = record{pos: -1}
	return i
}

// drop frees a record and its values.
func (rs *records) drop(i id) {
	r := rs.at(i)
	rs.values.free(r.head)
	rs.values.free(r.state)
	*r = record{next: rs.free}
	rs.free = i
	rs.n--
}

// key returns a record's key. The result is valid until the table next changes.
func (rs *records) key(i id) []byte {
	key, _ := cut(rs.values.get(rs.at(i).head))
	return key
}

// setHead writes the key and the spec of a record.
func (rs *records) setHead(r *record, key string, spec []byte) {
	var b []byte
	r.head, b = rs.values.replace(r.head, prefixLen(len(key))+len(key)+len(spec))
	b = prefix(b, len(key))
	copy(b[copy(b, key):], spec)
}

// setState writes the state of a record.
func (rs *records) setState(r *record, state []byte) {
	var b []byte
	r.state, b = rs.values.replace(r.state, len(state))
	copy(b, state)
}

// A set is a set of ids.
type set []uint64

// newSet returns a set that contains at least the ids up to last.
func newSet(last id) set {
	s := make(set, last/64+1)
	for i := range s {
		s[i] = ^uint64(0)
	}
	return s
}

// has reports whether i is in the set.
func (s set) has(i id) bool { return int(i/64) < len(s) && s[i/64]&(1<<(i%64)) != 0 }

// add adds i to the set.
func (s *set) add(i id) {
	for int(i/64) >= len(*s) {
		*s = append(*s, 0)
	}
	(*s)[i/64] |= 1 << (i % 64)
}

// remove removes i from the set.
func (s set) remove(i id) {
	if int(i/64) < len(s) {
		s[i/64] &^= 1 << (i % 64)
	}
}
