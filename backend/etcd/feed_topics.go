package etcd

import (
	"context"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/core/storetype"
)

// announcementRanges returns the start and end of each key range that a watcher of the topics needs.
func (k keys) announcementRanges(topics storetype.TopicSet) [][2]string {
	ranges := [][2]string{{k.announcements(), k.topicAnnouncements(1)}}
	for n := range topics.Topics() {
		from, to := k.topicAnnouncements(n), k.topicAnnouncements(n+1)
		if last := &ranges[len(ranges)-1]; last[1] == from {
			last[1] = to
		} else {
			ranges = append(ranges, [2]string{from, to})
		}
	}
	return ranges
}

// watchAnnouncements is like watch, for all ranges that the watcher needs. It delivers an empty
// response when one of the watches has ended.
func (s *Store) watchAnnouncements(ctx context.Context) (events clientv3.WatchChan, switched <-chan struct{}, stop func(), err error) {
	ctx, cancel := context.WithCancel(ctx)
	var forwarding sync.WaitGroup
	stopAll := func() { cancel(); forwarding.Wait() }
	merged := make(chan clientv3.WatchResponse)
	topics, _ := storetype.TopicsOf(ctx)
	for i, r := range s.keys.announcementRanges(topics) {
		one, oneSwitched, stopOne, err := s.watch(ctx, r[0], r[1], clientv3.WithFilterDelete())
		if err != nil {
			stopAll()
			return nil, nil, nil, err
		}
		if i == 0 { // a switch between two watches closes the first one's channel too
			switched = oneSwitched
		}
		forwarding.Go(func() {
			defer stopOne()
			forwardResponses(ctx, one, merged)
		})
	}
	return merged, switched, stopAll, nil
}

func forwardResponses(ctx context.Context, from clientv3.WatchChan, to chan<- clientv3.WatchResponse) {
	for {
		select {
		case <-ctx.Done():
			return
		case response := <-from:
			select {
			case <-ctx.Done():
			case to <- response:
			}
		}
	}
}
