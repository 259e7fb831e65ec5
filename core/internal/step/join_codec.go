package step

import (
	"encoding/binary"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
)

// A join is stored in two fields. "jn" holds the newest waiting successes in full, and "ja" holds the
// others in a few bytes each.

// maxDetailedSuccesses is the maximum length of "jn".
const maxDetailedSuccesses = 64

// abridgedSuccesses is the value of "ja". Data has two varints for each success: a tag, and the
// difference from the previous nominal time.
type abridgedSuccesses struct {
	Jobs jobNames `json:"j"`
	Data []byte   `json:"d"`
}

// These are the parts of a tag.
const (
	tagUnitMask = 0b00011 // index in differenceUnits
	tagBackfill = 0b00100
	tagSettled  = 0b01000
	tagReserved = 0b10000
	tagJobShift = 5 // the remaining bits are the index in Jobs
)

func differenceUnits() []clock.Micros {
	return []clock.Micros{60 * clock.Second, clock.Second, clock.Millisecond, 1}
}

func (u UpstreamSuccess) detailed() bool { return u.Received != 0 }

// abridged returns the join without the details that are not stored.
func (j Join) abridged() Join {
	all := slices.Clone(j)
	room := maxDetailedSuccesses
	for i, u := range slices.Backward(all) {
		if u.detailed() && !u.Settled && room > 0 {
			room--
			continue
		}
		all[i].Fire = u.Nominal
		all[i].Received = 0
	}
	if !slices.IsSortedFunc(all, compareSuccesses) {
		slices.SortStableFunc(all, compareSuccesses)
	}
	return all
}

func appendJoin(b []byte, join Join) []byte {
	if detailed := join.where(UpstreamSuccess.detailed); len(detailed) > 0 {
		b = append(append(b, `,"jn":`...), format.MarshalPlain(detailed)...)
	}
	if others := join.where(func(u UpstreamSuccess) bool { return !u.detailed() }); len(others) > 0 {
		b = append(append(b, `,"ja":`...), encodeAbridged(others)...)
	}
	return b
}

func encodeAbridged(join Join) []byte {
	var stored abridgedSuccesses
	var previous clock.Micros
	units := differenceUnits()
	for _, u := range join {
		difference := u.Nominal - previous
		previous = u.Nominal
		unit := slices.IndexFunc(units, func(unit clock.Micros) bool { return difference%unit == 0 })
		tag := stored.Jobs.index(u.Job)<<tagJobShift | unit
		if u.Backfill {
			tag |= tagBackfill
		}
		if u.Reserved {
			tag |= tagReserved
		}
		if u.Settled {
			tag |= tagSettled
		}
		stored.Data = binary.AppendVarint(stored.Data, int64(tag))
		stored.Data = binary.AppendVarint(stored.Data, int64(difference/units[unit]))
	}
	return format.MarshalPlain(&stored)
}

func (d *decoder) abridgedSuccesses() Join {
	stored := decodeJSON[abridgedSuccesses](d)
	var join Join
	var nominal clock.Micros
	for data := stored.Data; len(data) > 0; {
		tag, tagSize := binary.Varint(data)
		job := tag >> tagJobShift
		if tagSize <= 0 || job < 0 || job >= int64(len(stored.Jobs)) {
			d.Fail("a success refers to a job that is not listed")
			return nil
		}
		difference, size := binary.Varint(data[tagSize:])
		if size <= 0 {
			d.Fail("a success has no time")
			return nil
		}
		data = data[tagSize+size:]
		nominal += clock.Micros(difference) * differenceUnits()[tag&tagUnitMask]
		join = append(join, UpstreamSuccess{
			Job:      stored.Jobs[job],
			Fire:     nominal,
			Nominal:  nominal,
			Backfill: tag&tagBackfill != 0,
			Reserved: tag&tagReserved != 0,
			Settled:  tag&tagSettled != 0,
		})
	}
	return join
}
