package fleet

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// The other pods know a heartbeat as two parts (R56). The profile has the fields that rarely change,
// and the load summarizes the fields that change often.

// A load has as little detail as its readers need, so that many pods have the same one. The JSON
// names are part of the stored format.
type load struct {
	Free       int             `json:"free,omitempty"`
	Full       bool            `json:"full,omitempty"`
	Backlog    bool            `json:"behind,omitempty"`
	ClockOff   bool            `json:"off,omitempty"`
	ReadLead   clock.Micros    `json:"ahead,omitempty"`
	NeededHelp clock.Micros    `json:"help,omitempty"`
	Flowing    []string        `json:"flow,omitempty"` // the queues whose tasks the pod has started recently
	Streaks    []ActivityClass `json:"act,omitempty"`  // the classes whose latest attempt has failed
}

// helpPrecision is the unit to which a load truncates Info.NeededHelp.
const helpPrecision = 100 * clock.Millisecond

func loadOf(info *Info) load {
	l := load{
		Free:       info.Free,
		Full:       info.Full,
		Backlog:    info.Backlog,
		ClockOff:   info.ClockOff,
		ReadLead:   info.ReadLead,
		NeededHelp: info.NeededHelp - info.NeededHelp%helpPrecision,
	}
	for _, queue := range info.Queues {
		if info.Flows[queue].Started > 0 {
			l.Flowing = append(l.Flowing, queue)
		}
	}
	for i := range info.Activity {
		if info.Activity[i].Streak.Count > 0 {
			l.Streaks = append(l.Streaks, info.Activity[i].ActivityClass)
		}
	}
	slices.SortFunc(l.Streaks, func(a, b ActivityClass) int {
		return cmp.Or(cmp.Compare(a.Queue, b.Queue), cmp.Compare(a.Handler, b.Handler), falseFirst(a.Tasks, b.Tasks))
	})
	return l
}

// setLoad replaces all fields that are not part of the profile. A count that was positive becomes 1.
func (p *Info) setLoad(l *load) {
	p.Running = 0
	p.Clock = 0
	p.Mono = 0
	p.Skew = 0
	p.BusySince = 0

	p.Free = l.Free
	p.Full = l.Full
	p.Backlog = l.Backlog
	p.ClockOff = l.ClockOff
	p.ReadLead = l.ReadLead
	p.NeededHelp = l.NeededHelp
	p.Flows = nil
	for _, queue := range l.Flowing {
		p.Flows = lazymap.Set(p.Flows, queue, Flow{Started: 1})
	}
	p.Activity = nil
	for _, class := range l.Streaks {
		p.Activity = append(p.Activity, Activity{ActivityClass: class, Streak: Streak{Count: 1}})
	}
}

// withoutLoad removes the fields that setLoad replaces from an encoded Info. It keeps the fields of
// later versions, and returns nil if the Info is corrupt.
func withoutLoad(info []byte) json.RawMessage {
	var fields map[string]json.RawMessage
	if json.Unmarshal(info, &fields) != nil {
		return nil
	}
	for _, name := range []string{"run", "clk", "mono", "skew", "busy", "free", "full", "behind", "off", "ahead", "help", "flow", "act"} {
		delete(fields, name)
	}
	return format.MarshalPlain(fields)
}
