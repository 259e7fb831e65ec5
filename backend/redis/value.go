package redis

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unique"

	"github.com/belfry-io/belfry/core"
)

// A record is stored as "version due stripe length:queue state". This format is readable in
// redis-cli. It also lets the script compare the header as a prefix, which is cheaper than parsing
// it.

var errCorrupt = errors.New("value is not in belfry's format")

// appendHead appends the header of a stored record: "version due stripe length:queue ".
func appendHead(b []byte, r *core.Record) []byte {
	b = strconv.AppendUint(b, r.Version, 10)
	return appendIndexFields(append(b, ' '), r, r.Stripe)
}

// appendIndexFields appends the part of the header that follows the version: "due stripe
// length:queue ".
func appendIndexFields(b []byte, r *core.Record, stripe int) []byte {
	if r.Due.IsZero() {
		b = append(b, '-')
	} else {
		b = strconv.AppendInt(b, r.Due.UnixMicro(), 10)
	}
	b = append(b, ' ')
	b = strconv.AppendInt(b, int64(stripe), 10)
	b = append(b, ' ')
	b = strconv.AppendInt(b, int64(len(r.Queue)), 10)
	b = append(b, ':')
	b = append(b, r.Queue...)
	return append(b, ' ')
}

// parseRecord decodes a stored record.
func parseRecord(key, v string) (core.Record, error) {
	r := core.Record{Key: key}
	version, rest, _ := strings.Cut(v, " ")
	due, rest, _ := strings.Cut(rest, " ")
	stripe, rest, _ := strings.Cut(rest, " ")
	size, rest, ok := strings.Cut(rest, ":")
	if !ok {
		return core.Record{}, fmt.Errorf("record %q: %w", key, errCorrupt)
	}
	var errs [4]error
	r.Version, errs[0] = strconv.ParseUint(version, 10, 64)
	if due != "-" {
		var us int64
		us, errs[1] = strconv.ParseInt(due, 10, 64)
		r.Due = time.UnixMicro(us).UTC()
	}
	r.Stripe, errs[2] = strconv.Atoi(stripe)
	n, err := strconv.Atoi(size)
	errs[3] = err
	if err := errors.Join(errs[:]...); err != nil {
		return core.Record{}, fmt.Errorf("record %q: %w: %w", key, errCorrupt, err)
	}
	if r.Version == 0 || n < 0 || n >= len(rest) || rest[n] != ' ' {
		return core.Record{}, fmt.Errorf("record %q: %w", key, errCorrupt)
	}
	r.Queue = unique.Make(rest[:n]).Value() // a substring would keep the whole reply in memory
	if rest = rest[n+1:]; rest != "" {
		r.State = []byte(rest)
	}
	return r, nil
}

// entryValue encodes a history entry. The format is "time ! data" for an incident and "time - data"
// otherwise.
func entryValue(e *core.Entry) string {
	mark := " - "
	if e.Incident {
		mark = " ! "
	}
	return micros(e.Time) + mark + string(e.Data)
}

// parseEntry decodes a history entry that was encoded by entryValue.
func parseEntry(key, slot, v string) (core.Entry, error) {
	e := core.Entry{Key: key}
	at, rest, _ := strings.Cut(v, " ")
	mark, data, ok := strings.Cut(rest, " ")
	n, err := strconv.Atoi(slot)
	if !ok || err != nil {
		return e, fmt.Errorf("cannot decode the history of record %q at slot %q: %w", key, slot, errCorrupt)
	}
	if e.Time, err = fromMicros(at); err != nil {
		return e, fmt.Errorf("cannot decode the history of record %q at slot %q: %w", key, slot, err)
	}
	e.Slot, e.Incident, e.Data = n, mark == "!", []byte(data)
	return e, nil
}

// incidentMember encodes an incident as a sorted set member. The separator is NUL, which cannot
// occur in a key and sorts before every other byte. Incidents with the same time are therefore
// ordered by key.
func incidentMember(key string, e *core.Entry) string {
	return key + "\x00" + strconv.Itoa(e.Slot) + "\x00" + string(e.Data)
}

func parseIncident(member string, at time.Time) (core.Entry, error) {
	key, rest, _ := strings.Cut(member, "\x00")
	slot, data, ok := strings.Cut(rest, "\x00")
	n, err := strconv.Atoi(slot)
	if !ok || err != nil {
		return core.Entry{}, fmt.Errorf("incident of %q: %w", key, errCorrupt)
	}
	return core.Entry{Key: key, Slot: n, Time: at, Data: []byte(data), Incident: true}, nil
}

// changeTail returns the part of a change notification that follows the key and version: "due NUL
// queue".
func changeTail(op *core.Op) string {
	queue, due := op.New.Queue, "-"
	if op.Delete {
		return due + "\x00" + op.Old.Queue
	}
	if !op.New.Due.IsZero() {
		due = micros(op.New.Due)
	}
	return due + "\x00" + queue
}

func parseChange(m string) (core.Change, bool) {
	key, rest, _ := strings.Cut(m, "\x00")
	version, rest, _ := strings.Cut(rest, "\x00")
	due, queue, ok := strings.Cut(rest, "\x00")
	v, err := strconv.ParseUint(version, 10, 64)
	if !ok || err != nil {
		return core.Change{}, false
	}
	r := core.Record{Key: key, Version: v, Queue: queue}
	if due != "-" {
		if r.Due, err = fromMicros(due); err != nil {
			return core.Change{}, false
		}
	}
	return core.ChangeOf(r), true
}
