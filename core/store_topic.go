package core

import "github.com/belfry-io/belfry/core/internal/lane"

// TopicOf returns the [storetype.Op.Topic] of an operation that creates a waiting task, and 0 for any other. It
// is for a store whose replicas notify the watchers, but whose log does not carry that field.
func TopicOf(op *Op) int { return lane.CreationTopic(op) }
