package lane

import (
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/storetype"
)

// The tasks are divided into parts, each of which has a topic for its owners and one for offers (R57).
const parts = storetype.TopicCount / 2

// partOf returns the part of a task. It depends on the same number as the task's owner (R38).
func partOf(line Line, stripe int) int {
	if line < FirstGroupLine {
		return stripe % parts
	}
	return int(line) % parts
}

func ownerTopic(part int) int { return 1 + part }
func offerTopic(part int) int { return 1 + parts + part }

// OfferTopic returns the topic that the owner and the helpers of a task watch.
func OfferTopic(line Line, stripe int) int { return offerTopic(partOf(line, stripe)) }

// topicAt returns the topic that only the owners watch if entry is in a lane, and 0 otherwise.
func topicAt(op *storetype.Op, entry *storetype.Record) int {
	line := LineAt(clock.FromTime(entry.Due))
	if entry.Queue != keyspace.WaitingQueue || line < FirstPlainLine || !strings.Contains(op.Old.Key, keyspace.TaskMark) {
		return 0
	}
	return ownerTopic(partOf(line, op.Old.Stripe))
}

// OwnerTopic returns the topic for a change that concerns only the owner of the lane that a task enters
// or leaves. It returns 0 if there is no single such topic.
func OwnerTopic(op *storetype.Op) int {
	from, to := topicAt(op, &op.Old), topicAt(op, &op.New)
	switch {
	case op.Delete || to == 0:
		return from
	case from == 0 || from == to:
		return to
	}
	return 0
}

// CreationTopic is like OwnerTopic, but returns 0 if the record exists, because any pod may hold it.
func CreationTopic(op *storetype.Op) int {
	if op.Old.Version != 0 {
		return 0
	}
	return OwnerTopic(op)
}

// TopicsOf returns the topics that the owner of some of the stripes watches. It also owns each line
// whose number, divided by the number of stripes, leaves one of them as the remainder.
func TopicsOf(owned []int, stripes int) (topics storetype.TopicSet) {
	for _, stripe := range owned {
		for i := range parts {
			part := (stripe + i*stripes) % parts
			topics = topics.With(ownerTopic(part)).With(offerTopic(part))
		}
	}
	return topics
}

// minHelpedParts makes the parts of the helpers overlap, so that the load spreads over the whole fleet.
const minHelpedParts = 3

// HelpedBy returns the topics whose offers a session receives, if the given number of pods take offers.
func HelpedBy(session string, pods int) (topics storetype.TopicSet) {
	hash := keyspace.Mix(keyspace.Hash(session))
	first, stride := int(hash%parts), int(hash/parts%parts)|1 // an odd stride visits every part
	for i := range min(parts, max(minHelpedParts, parts*simswitch.Helpers/pods)) {
		topics = topics.With(offerTopic((first + i*stride) % parts))
	}
	return topics
}
