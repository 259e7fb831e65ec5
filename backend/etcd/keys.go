package etcd

import (
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/backend/internal/remote"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/storetype"
)

// keys builds the names of a store's etcd keys. Every key starts with the prefix and a slash. Keys
// are encoded so that their byte order is the order in which they are read, because etcd must load
// a whole range to sort it any other way.
type keys struct{ prefix string }

func (k keys) record(key string) string { return k.prefix + "/r/" + key }
func (k keys) spec(key string) string   { return k.prefix + "/p/" + key }
func (k keys) session(id string) string { return k.prefix + "/s/" + id }
func (k keys) ended(id string) string   { return k.prefix + "/x/" + id }
func (k keys) epoch() string            { return k.prefix + "/e" }
func (k keys) refused() string          { return k.prefix + "/b/" }
func (k keys) format() string           { return k.prefix + "/v" }
func (k keys) mark(slot int) string     { return k.prefix + "/m/" + digits(uint64(slot), 16, 3) }
func (k keys) announcements() string    { return k.prefix + "/a/" }
func (k keys) incidents() string        { return k.prefix + "/i/" }

// announcement returns the key for the n-th change that a transaction announces for a topic. Later
// transactions overwrite the same keys, so announcements do not accumulate. Watchers still receive
// every write.
func (k keys) announcement(subject, n int) string {
	prefix := k.announcements()
	if storetype.ValidTopic(subject) {
		prefix = k.topicAnnouncements(subject)
	}
	return prefix + digits(uint64(n), 10, 3)
}

// topicAnnouncements returns the prefix of a topic's announcements. They follow those without a topic.
func (k keys) topicAnnouncements(n int) string {
	return k.announcements() + "t" + digits(uint64(n), 10, 2) + "/"
}

// log returns the key prefix of a record's history, which has one key per ring buffer slot.
func (k keys) log(key string) string { return k.prefix + "/h/" + url.PathEscape(key) + "/" }

func (k keys) entry(key string, slot int) string {
	return k.log(key) + digits(uint64(slot), 10, 3)
}

// stripe returns the key prefix of the due index for one stripe of a queue.
func (k keys) stripe(queue string, stripe int) string {
	return k.prefix + "/d/" + url.PathEscape(queue) + "/" + digits(uint64(stripe), 10, 4) + "/"
}

// due returns the key of a record's due index entry. Entries sort by queue, stripe, due time and
// record key.
func (k keys) due(queue string, stripe int, at time.Time, key string) string {
	return k.dueFrom(queue, stripe, at) + "/" + key
}

// dueFrom returns a key that sorts just before the stripe's entries that are due at or after the
// given time.
func (k keys) dueFrom(queue string, stripe int, at time.Time) string {
	return k.stripe(queue, stripe) + encodeTime(at.UnixMicro())
}

// parseDue parses the part of a due index key that follows the stripe prefix.
func parseDue(rest string) (us int64, key string, ok bool) {
	if len(rest) < timeLen+2 || rest[timeLen] != '/' {
		return 0, "", false
	}
	us, ok = decodeTime(rest[:timeLen])
	return us, rest[timeLen+1:], ok
}

// incident returns the key of an incident. The time and the record key are inverted, so that
// incidents sort in the order that Log returns: newest first, then by descending record key. The
// slot and a serial number distinguish incidents of one record that have the same time.
func (k keys) incident(key string, e *core.Entry, serial uint64) string {
	return k.incidentsInSlot(key, e) + digits(serial, 16, timeLen)
}

// incidentsInSlot returns the key prefix of a record's incidents with the time and the slot of e.
func (k keys) incidentsInSlot(key string, e *core.Entry) string {
	return k.incidentsOf(e.Time, key) + digits(uint64(core.MaxSlots-1-e.Slot), 10, 3)
}

// incidentSerial returns the serial number of the i-th history entry of op. Its top byte is i, and the
// rest is the record's version.
func incidentSerial(op *core.Op, i int) uint64 {
	const versionBits = 56
	return uint64(i)<<versionBits | op.Old.Version
}

// incidentsOf returns the key prefix of a record's incidents at the given time. The record key is
// terminated by 0xff, which is an inverted NUL and so cannot occur in an inverted key.
func (k keys) incidentsOf(at time.Time, key string) string {
	return k.incidentsAt(at) + inverted(key) + "\xff"
}

// incidentsAt returns the key prefix of all incidents at the given time.
func (k keys) incidentsAt(at time.Time) string {
	return k.incidents() + encodeTime(^at.UnixMicro()) + "/"
}

// parseIncident parses the part of an incident key that follows the incidents prefix.
func parseIncident(rest string) (core.Entry, bool) {
	const slotLen = 3
	end := len(rest) - timeLen - slotLen // end of the inverted record key
	if end <= timeLen+1 || rest[timeLen] != '/' || rest[end-1] != 0xff {
		return core.Entry{}, false
	}
	us, ok := decodeTime(rest[:timeLen])
	slot, err := strconv.Atoi(rest[end : end+slotLen])
	if !ok || err != nil || slot < 0 || slot >= core.MaxSlots {
		return core.Entry{}, false
	}
	return core.Entry{
		Key: inverted(rest[timeLen+1 : end-1]), Slot: core.MaxSlots - 1 - slot, Time: time.UnixMicro(^us).UTC(), Incident: true,
	}, true
}

// timeLen is the length of a time encoded by encodeTime.
const timeLen = 16

// encodeTime encodes microseconds as fixed-width hexadecimal. It flips the sign bit so that the
// strings sort in time order.
func encodeTime(us int64) string { return digits(uint64(us)^1<<63, 16, timeLen) }

func decodeTime(s string) (us int64, ok bool) {
	n, err := strconv.ParseUint(s, 16, 64)
	return int64(n ^ 1<<63), err == nil
}

// digits formats n in the given base, padded with zeros to at least least digits.
func digits(n uint64, base, least int) string {
	s := strconv.FormatUint(n, base)
	if len(s) >= least {
		return s
	}
	return strings.Repeat("0", least-len(s)) + s
}

// inverted returns s with every byte complemented.
func inverted(s string) string {
	b := []byte(s)
	for i := range b {
		b[i] = ^b[i]
	}
	return string(b)
}

// prefixEnd returns the smallest key that is greater than every key with the prefix p. belfry never
// uses a prefix that consists only of 0xff bytes.
func prefixEnd(p string) string {
	if end, ok := remote.Beyond(p); ok {
		return end
	}
	return "\x00" // etcd treats this range end as unbounded
}

// nextKey returns the smallest key that is greater than s.
func nextKey(s string) string { return s + "\x00" }
