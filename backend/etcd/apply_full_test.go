package etcd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
)

// createRecord creates a record, and returns the error of the batch or of its only operation.
func createRecord(ctx context.Context, s *Store, key, spec string) error {
	applied, err := s.Apply(ctx, []core.Op{{Old: core.Record{Key: key}, New: core.Record{Spec: []byte(spec)}}})
	if err != nil {
		return err
	}
	return applied.Results[0].Err
}

// etcd applies some of the writes that it answers with "database space exceeded". ErrFull must
// never be the result of such a write.
func TestErrFullMeansNotApplied(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true, Args: []string{"--quota-backend-bytes", "16777216"}})
	s, c := open(t, e.URL("")), e.Client(t)
	rejected := make([]string, 32) // for each writer, the first key that got ErrFull
	var writing sync.WaitGroup
	for w := range rejected {
		writing.Go(func() {
			for i := 0; rejected[w] == ""; i++ {
				key := fmt.Sprint(w, "-", i)
				switch err := createRecord(t.Context(), s, key, strings.Repeat("x", 64<<10)); {
				case errors.Is(err, core.ErrFull):
					rejected[w] = key
				case err != nil && !errors.Is(err, core.ErrUncertain):
					t.Errorf("create %s: %v", key, err)
					return
				}
			}
		})
	}
	writing.Wait()
	for _, key := range rejected {
		if stored(t, c, s, key) != "" {
			t.Errorf("%s was stored, although its write returned ErrFull", key)
		}
	}
}

// A full database applies a batch's deletions, and rejects its other operations.
func TestDeletionsInAFullDatabase(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	s, c := open(t, e.URL("")), e.Client(t)
	keys := []string{"deleted", "stale", "updated"}
	for _, key := range keys {
		if err := createRecord(t.Context(), s, key, "old"); err != nil {
			t.Fatal(err)
		}
	}
	recs, err := s.Get(t.Context(), core.GetQuery{Keys: keys})
	if err != nil {
		t.Fatal(err)
	}
	if space, err := s.Space(t.Context()); err != nil || space.Low || space.Used == 0 || space.Limit != defaultQuota {
		t.Errorf("the space before the alarm is %+v (%v)", space, err)
	}
	setAlarm(t, e, pb.AlarmType_NOSPACE, pb.AlarmRequest_ACTIVATE)
	if space, err := s.Space(t.Context()); err != nil || !space.Low || space.Used != space.Limit {
		t.Errorf("the space under the alarm is %+v (%v)", space, err)
	}
	recs[1].Version--
	applied, err := s.Apply(t.Context(), []core.Op{
		{Old: recs[0], Delete: true, Announce: true},
		{Old: recs[1], Delete: true},
		{Old: recs[2], New: core.Record{State: []byte("new")}},
	})
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []struct {
		err    error
		stored bool
	}{{nil, false}, {core.ErrConflict, true}, {core.ErrFull, true}} {
		if err, value := applied.Results[i].Err, stored(t, c, s, keys[i]); !errors.Is(err, want.err) || (value != "") != want.stored {
			t.Errorf("%s: the result is %v and the value %q, want %+v", keys[i], err, value, want)
		}
	}
	setAlarm(t, e, pb.AlarmType_NOSPACE, pb.AlarmRequest_DEACTIVATE)
	if err := createRecord(t.Context(), s, "later", "v"); err != nil {
		t.Errorf("a write after the alarm: %v", err) // a deletion without the mark must not look like a rollback
	}
}
