package remote

import "slices"

// A Merge combines sorted pages from several sources into one sorted page. If a source has more
// items than its page holds, the result stops at the last item of that page. Continuing past it
// could skip that source's unread items.
type Merge[T any] struct {
	Limit   int
	Compare func(a, b T) int

	all []T
	end *T // smallest last item among the pages that have more items
}

// Add adds a sorted page. The more argument specifies whether the page's source has further items.
func (m *Merge[T]) Add(part []T, more bool) { //nolint:revive // more describes the page; it is not a control flag
	m.all = append(m.all, part...)
	if !more {
		return
	}
	last := part[len(part)-1]
	if m.end == nil || m.Compare(last, *m.end) < 0 {
		m.end = &last
	}
}

// Result returns the merged items, sorted and without gaps, and reports whether more may follow. If
// more is true, items is not empty.
func (m *Merge[T]) Result() (items []T, more bool) {
	slices.SortFunc(m.all, m.Compare)
	more = m.end != nil
	if more {
		n, found := slices.BinarySearchFunc(m.all, *m.end, m.Compare)
		if found {
			n++
		}
		m.all = m.all[:n]
	}
	if len(m.all) > m.Limit {
		m.all, more = m.all[:m.Limit], true
	}
	return m.all, more
}

// End returns the item at which the result stops at the latest. It returns false if no source added
// so far has further items.
func (m *Merge[T]) End() (end T, ok bool) {
	if m.end == nil {
		return end, false
	}
	return *m.end, true
}
