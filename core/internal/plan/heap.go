package plan

import "github.com/belfry-io/belfry/core/internal/clock"

// A heap orders entries by time and then by descending priority. The sort keys are stored in the
// items, because dereferencing each entry would dominate the cost.
type heap struct {
	items []item
	peaks map[clock.Micros]peakCount // by millisecond; nil if the heap does not count
}

type item struct {
	when     clock.Micros
	priority int
	node     *node
}

// A node is the position of an entry in one heap.
type node struct {
	entry *Entry
	heap  *heap // nil if the node is in no heap
	index int
}

// A peakCount holds the current and the peak number of entries in one millisecond.
type peakCount struct{ current, peak int }

// peakAt returns the peak number of entries in the millisecond of t.
func (h *heap) peakAt(t clock.Micros) int { return h.peaks[t/clock.Millisecond].peak }

// count adds by, which is 1 or -1, to the number of entries in the millisecond of t.
func (h *heap) count(t clock.Micros, by int) {
	if h.peaks == nil {
		return
	}
	millisecond := t / clock.Millisecond
	c := h.peaks[millisecond]
	c.current += by
	if c.current == 0 {
		delete(h.peaks, millisecond)
		return
	}
	h.peaks[millisecond] = peakCount{c.current, max(c.peak, c.current)}
}

// time returns the time of the first entry, or clock.Never.
func (h *heap) time() clock.Micros {
	if len(h.items) == 0 {
		return clock.Never
	}
	return h.items[0].when
}

func (h *heap) first() *Entry { return h.items[0].node.entry }

// hasBefore reports whether the subtree at item i has a matching entry whose time is before t.
func (h *heap) hasBefore(i int, t clock.Micros, matches func(*Entry) bool) bool {
	if i >= len(h.items) || h.items[i].when >= t {
		return false
	}
	found := matches(h.items[i].node.entry)
	for child := arity*i + 1; !found && child <= arity*i+arity; child++ {
		found = h.hasBefore(child, t, matches)
	}
	return found
}

func (h *heap) shift(by clock.Micros) {
	for i := range h.items {
		h.items[i].when += by
	}
}

// push moves n, which is one of the nodes of e, to h.
func (h *heap) push(e *Entry, n *node, when clock.Micros, priority int) {
	n.remove()
	*n = node{entry: e, heap: h, index: len(h.items)}
	h.items = append(h.items, item{when: when, priority: priority, node: n})
	h.up(n.index)
	h.count(when, 1)
}

func (n *node) time() clock.Micros {
	if n.heap == nil {
		return clock.Never
	}
	return n.heap.items[n.index].when
}

// remove takes n out of its heap, if it is in one.
func (n *node) remove() {
	h := n.heap
	if h == nil {
		return
	}
	h.count(n.time(), -1)
	n.heap = nil

	last := len(h.items) - 1
	moved := h.items[last]
	h.items[last] = item{}
	h.items = h.items[:last]
	if n.index < last {
		h.set(n.index, moved)
		h.down(n.index)
		h.up(n.index)
	}
}

func (a *item) before(b *item) bool {
	if a.when != b.when {
		return a.when < b.when
	}
	return a.priority > b.priority
}

// arity is the number of children of an item. Four items fit into two cache lines.
const arity = 4

func (h *heap) set(i int, it item) {
	h.items[i] = it
	it.node.index = i
}

func (h *heap) up(i int) {
	it := h.items[i]
	for i > 0 {
		parent := (i - 1) / arity
		if !it.before(&h.items[parent]) {
			break
		}
		h.set(i, h.items[parent])
		i = parent
	}
	h.set(i, it)
}

func (h *heap) down(i int) {
	it := h.items[i]
	for first := arity*i + 1; first < len(h.items); first = arity*i + 1 {
		child := first
		for k := first + 1; k < min(first+arity, len(h.items)); k++ {
			if h.items[k].before(&h.items[child]) {
				child = k
			}
		}
		if !h.items[child].before(&it) {
			break
		}
		h.set(i, h.items[child])
		i = child
	}
	h.set(i, it)
}
