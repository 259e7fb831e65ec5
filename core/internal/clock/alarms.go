package clock

import (
	"container/heap"
	"math"
	"slices"
	"time"

	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// Alarms holds at most one monotonic time for each item. The zero value is ready to use.
type Alarms[T comparable] struct{ heap alarmHeap[T] }

// Set replaces the item's alarm.
func (a *Alarms[T]) Set(item T, at time.Duration) {
	if i, ok := a.heap.index[item]; ok {
		a.heap.queue[i].at = at
		heap.Fix(&a.heap, i)
		return
	}
	heap.Push(&a.heap, alarm[T]{at, item})
}

// Cancel removes the item's alarm, if it has one.
func (a *Alarms[T]) Cancel(item T) {
	if i, ok := a.heap.index[item]; ok {
		heap.Remove(&a.heap, i)
	}
}

// Ring removes the alarms that are due, and calls wake for their items.
func (a *Alarms[T]) Ring(now time.Duration, wake func(T)) {
	for a.Wait(now) <= 0 {
		item := a.heap.queue[0].item
		a.Cancel(item)
		wake(item)
	}
}

// Wait returns the time until the next alarm, or the maximum duration if there is none.
func (a *Alarms[T]) Wait(now time.Duration) time.Duration {
	if len(a.heap.queue) == 0 {
		return math.MaxInt64
	}
	return a.heap.queue[0].at - now
}

type alarm[T any] struct {
	at   time.Duration
	item T
}

type alarmHeap[T comparable] struct {
	queue []alarm[T] // earliest first
	index map[T]int
}

func (h *alarmHeap[T]) Len() int { return len(h.queue) }

func (h *alarmHeap[T]) Less(i, j int) bool { return h.queue[i].at < h.queue[j].at }

func (h *alarmHeap[T]) Swap(i, j int) {
	h.queue[i], h.queue[j] = h.queue[j], h.queue[i]
	h.index[h.queue[i].item] = i
	h.index[h.queue[j].item] = j
}

func (h *alarmHeap[T]) Push(value any) {
	added, _ := value.(alarm[T])
	h.index = lazymap.Set(h.index, added.item, len(h.queue))
	h.queue = append(h.queue, added)
}

func (h *alarmHeap[T]) Pop() any {
	last := len(h.queue) - 1
	delete(h.index, h.queue[last].item)
	h.queue = slices.Delete(h.queue, last, last+1)
	return nil
}
