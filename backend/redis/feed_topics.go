package redis

import (
	"context"
	"strconv"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/storetype"
)

// topicFeed returns the Pub/Sub channel of a topic.
func (l layout) topicFeed(n int) string { return l.feed() + ":" + strconv.Itoa(n) }

// topicFeeds returns the channels that a watcher needs besides the main one.
func (l layout) topicFeeds(ctx context.Context) (channels []string) {
	topics, _ := storetype.TopicsOf(ctx)
	for n := range topics.Topics() {
		channels = append(channels, l.topicFeed(n))
	}
	return channels
}

// A topicSubscription subscribes to the topics apart from the main channel, because an ACL may deny
// them. It then tries again, so that a running pod follows a change of the ACL.
type topicSubscription struct {
	channels  []string
	requested bool // the latest request has not been denied
	sentAt    time.Time
}

func (t *topicSubscription) request(ctx context.Context, sub *goredis.PubSub) error {
	if t.requested || len(t.channels) == 0 || time.Since(t.sentAt) < feedPing {
		return nil
	}
	t.requested = true
	t.sentAt = time.Now()
	return sub.Subscribe(ctx, t.channels...)
}

// addAnnouncement appends the extra that makes apply.lua announce operation n. A message that no
// subscriber of its topic receives goes to the main channel, because the pods' ACL may allow only that one.
func (l layout) addAnnouncement(op *core.Op, n int, extras []any) []any {
	if !storetype.ValidTopic(op.Topic) {
		return append(extras, n, "announce", 1, changeTail(op))
	}
	subscribers := 1
	if l.cluster { // a node counts only its own subscribers
		subscribers = 0
	}
	return append(extras, n, "announce", 3, changeTail(op), l.topicFeed(op.Topic), subscribers)
}
