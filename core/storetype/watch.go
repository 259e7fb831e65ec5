package storetype

import "iter"

// TopicCount is the number of topics, which are numbered from 1. A change with topic 0 concerns every
// watcher. See [Op.Topic].
const TopicCount = 64

// ValidTopic reports whether n is a topic. A backend treats every other number like 0.
func ValidTopic(n int) bool { return n >= 1 && n <= TopicCount }

// A TopicSet has a bit for each topic.
type TopicSet uint64

// AllTopics contains every topic.
const AllTopics = ^TopicSet(0)

// With returns the set with a further topic.
func (s TopicSet) With(n int) TopicSet { return s | 1<<(n-1) }

// Wants reports whether a watcher of the set must receive a change with topic n.
func (s TopicSet) Wants(n int) bool { return !ValidTopic(n) || s.With(n) == s }

// Topics yields the members of the set.
func (s TopicSet) Topics() iter.Seq[int] {
	return func(yield func(int) bool) {
		for n := 1; n <= TopicCount; n++ {
			if s.Wants(n) && !yield(n) {
				return
			}
		}
	}
}
