package redis

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/internal/storetest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

func TestRelease_LargeBatch(t *testing.T) {
	t.Parallel()
	settings := parse(t, proctest.StartRedis(t).URL(""))
	var expire atomic.Bool
	var replies atomic.Int32
	settings.Server.Dialer = deadlineDialer(func(_ string, deadline time.Time) time.Time {
		if expire.Swap(false) {
			replies.Store(0)
			return time.Unix(1, 0)
		}
		replies.Add(1)
		return deadline
	})
	s, err := New(t.Context(), settings)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	q := storetest.LargeBatch(t, s)

	expire.Store(true)
	recs, err := s.Get(t.Context(), q)
	if err != nil || !slices.EqualFunc(recs, q.Keys, func(r core.Record, key string) bool { return r.Key == key }) {
		t.Fatalf("after a timeout, got %d of %d records: %v", len(recs), len(q.Keys), err)
	}
	if n := int(replies.Load()); n <= len(q.Keys)/safeKeyCount(q) {
		t.Errorf("the retry read only %d replies, so it was not split into pages", n)
	}
}
