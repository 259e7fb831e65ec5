package archive

// recentSetSize is the number of IDs that a recentSet remembers at least.
const recentSetSize = 100_000

// A recentSet removes duplicates from a list that may be too long to remember. It relies on the
// duplicates of an entry being close to each other in time.
type recentSet struct {
	current, previous map[string]bool
}

// add reports whether id is new.
func (s *recentSet) add(id string) bool {
	if s.current[id] || s.previous[id] {
		return false
	}
	if s.current == nil || len(s.current) == recentSetSize {
		s.previous = s.current
		s.current = map[string]bool{}
	}
	s.current[id] = true
	return true
}
