package pod

import (
	"container/heap"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/lazymap"
)

// alarms wakes sleeping lanes or groups. It has at most one monotonic time for each item.
type alarms[T comparable] struct {
	queue []alarm[T] // a heap, earliest first
	index map[T]int
}

type alarm[T any] struct {
	at   time.Duration
	item T
}

// set replaces the item's alarm.
func (a *alarms[T]) set(item T, at time.Duration) {
	a.cancel(item)
	heap.Push(a, alarm[T]{at, item})
}

func (a *alarms[T]) cancel(item T) {
	if i, ok := a.index[item]; ok {
		heap.Remove(a, i)
	}
}

// ring removes the alarms that are due, and calls wake for their items.
func (a *alarms[T]) ring(now time.Duration, wake func(T)) {
	for a.wait(now) <= 0 {
		item := a.queue[0].item
		a.cancel(item)
		wake(item)
	}
}

// wait returns how long the event loop may sleep.
func (a *alarms[T]) wait(now time.Duration) time.Duration {
	if len(a.queue) == 0 {
		return maxLoopSleep
	}
	return a.queue[0].at - now
}

func (a *alarms[T]) Len() int { return len(a.queue) }

func (a *alarms[T]) Less(i, j int) bool { return a.queue[i].at < a.queue[j].at }

func (a *alarms[T]) Swap(i, j int) {
	a.queue[i], a.queue[j] = a.queue[j], a.queue[i]
	a.index[a.queue[i].item] = i
	a.index[a.queue[j].item] = j
}

func (a *alarms[T]) Push(value any) {
	added, _ := value.(alarm[T])
	a.index = lazymap.Set(a.index, added.item, len(a.queue))
	a.queue = append(a.queue, added)
}

func (a *alarms[T]) Pop() any {
	last := len(a.queue) - 1
	delete(a.index, a.queue[last].item)
	a.queue = slices.Delete(a.queue, last, last+1)
	return nil
}
