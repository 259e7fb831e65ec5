package step

import (
	"cmp"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/storetype"
)

// A Place orders one trigger of a task in its group's lane (R50). A task without a place is ordered by
// its fire time and then by its revision.
type Place struct {
	Fire clock.Micros // identifies the trigger; the place is void for any other
	Rank clock.Micros // orders the tasks of one millisecond
	Kind placeKind
}

// A placeKind specifies how a place determines a position. The numbers are part of the stored format.
type placeKind int

const (
	placeEdited    placeKind = iota // Rank is the revision before the first edit, and the position is the fire time
	placeTimed                      // Rank is a ticket, and the position is the later of the ticket and the fire time
	placeImmediate                  // Rank is a ticket, which is also the position
)

// maxPlaceLead is how far ahead of the present a ticket can be used. Positions wrap after 1.7 days (R28).
const maxPlaceLead = 3 * clock.Day / 2

// at returns the time of the place's position.
func (p Place) at() clock.Micros {
	switch p.Kind {
	case placeImmediate:
		return p.Rank
	case placeTimed:
		return max(p.Fire, p.Rank)
	case placeEdited:
	}
	return p.Fire
}

// pendingFire returns the fire time of the trigger that a task is running or will run next. scheduled
// is the result if that trigger has no run yet.
func (state *State) pendingFire(scheduled clock.Micros) clock.Micros {
	for i := range state.Runs {
		if state.Runs[i].Retired == nil {
			return state.Runs[i].Fire
		}
	}
	return scheduled
}

// hasPlace reports whether the stored place belongs to the trigger that pendingFire returns.
func (state *State) hasPlace(scheduled clock.Micros) bool {
	return state.Place.Fire != 0 && state.Place.Fire == state.pendingFire(scheduled)
}

// Rank returns the number that orders the tasks of a group that have the same position.
func (state *State) Rank() uint64 {
	if state.hasPlace(cmp.Or(state.Cursor, state.Place.Fire)) { // a paused or failed task has no cursor
		return uint64(state.Place.Rank)
	}
	return state.SpecRev
}

// FormerPlace returns the time that ordered a failed task among the others of its group.
func (state *State) FormerPlace() clock.Micros {
	return cmp.Or(state.Place.at(), max(state.Last, state.Manual))
}

// currentPlace returns the place that the record has or implies, or the zero value if it is no task.
func (s *stepper) currentPlace() Place {
	switch {
	case !s.exists() || !s.spec.WaitsInLane():
		return Place{}
	case s.state.hasPlace(s.spec.OneOff()):
		return s.state.Place
	}
	return Place{Fire: s.state.pendingFire(s.spec.OneOff()), Rank: clock.Micros(min(s.state.SpecRev, uint64(clock.MaxInstant)))}
}

// putAndPlace applies a put. A task of a group keeps its place unless the put gives it a new time.
func (s *stepper) putAndPlace(event *Event) bool {
	before := s.currentPlace()
	if !s.put(event) {
		return false
	}
	fire := s.currentPlace().Fire
	if s.effects.Err != nil || fire == 0 || s.spec.Group == "" || s.state.Idle() {
		return true
	}

	switch imported := event.Source.Progress; {
	case s.spec.Ordered && event.Task && event.Job.FireSchedule().Fixed() <= s.env.Now:
		s.useTicket(fire, placeImmediate)
	case fire == before.Fire:
		if s.effects.Changed {
			s.state.Place = before
		}
	case s.spec.Ordered && imported != nil && !imported.Ticket.IsZero():
		s.state.Place = importedPlace(imported, fire)
	case s.spec.Ordered && fire > s.env.Now:
		s.useTicket(fire, placeTimed)
	default:
		s.state.Place = Place{}
	}
	return true
}

// useTicket gives a trigger a new place. The present stands in for the ticket until [SetTicket] is called.
func (s *stepper) useTicket(fire clock.Micros, kind placeKind) {
	s.state.Place = Place{Fire: fire, Rank: s.env.Now, Kind: kind}
	s.effects.NeedsTicket = true
	s.effects.Changed = true
}

// SetTicket completes the record and the state that result from a step with Effects.NeedsTicket.
func SetTicket(rec *storetype.Record, state *State, ticket clock.Micros) {
	state.Place.Rank = ticket
	rec.State = EncodeState(state)
	if InLane(rec) {
		rec.Due = lane.LineAt(clock.FromTime(rec.Due)).Position(state.Place.at()).Time()
	}
}

// dropUnusedPlace removes a place whose trigger is gone, or for which a lane has no position. A failed
// task keeps its place, which orders it in a bulk retry.
func (s *stepper) dropUnusedPlace() {
	if s.state.Place.Fire == 0 || s.spec == nil || s.state.EndedInFailure() {
		return
	}
	if s.state.Idle() || !s.state.hasPlace(s.spec.OneOff()) || s.state.Place.Rank > s.env.Now+maxPlaceLead {
		s.state.Place = Place{}
		s.effects.NeedsTicket = false
	}
}
