package etcd

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
)

// TestBatchIsOneTransaction checks that the largest batch fits in one transaction with the server's
// default limits.
func TestBatchIsOneTransaction(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true, Args: []string{"--max-txn-ops", "4096"}})
	for _, allowed := range []string{"128", "4096"} {
		s := open(t, e.URL("prefix=at"+allowed+"&max_txn_ops="+allowed))
		txns, recs := apply(t, s, creations("a", core.MaxBatch, 100))
		if txns != 1 {
			t.Errorf("%d operations took %d transactions at %s", core.MaxBatch, txns, allowed)
		}
		for i := range recs {
			if recs[i].Version != recs[0].Version {
				t.Fatalf("records of one transaction have versions %d and %d", recs[0].Version, recs[i].Version)
			}
		}
		// 3 MB is slightly more than two requests of the default size.
		if txns, _ := apply(t, s, creations("b", core.MaxBatch, 3000)); txns != 3 {
			t.Errorf("%d operations of 3 kB took %d transactions at %s", core.MaxBatch, txns, allowed)
		}
		if set, learned := s.limits.configured, s.limits.current(); set != learned {
			t.Errorf("the server refused what was made for %+v: %+v is left", set, learned)
		}
	}
}

// TestSmallServer uses servers with lower limits than the store's settings. Rejected batches and
// reads must be halved, and later requests must use the lower limit from the start.
func TestSmallServer(t *testing.T) { //nolint:tparallel // the subtests run in order
	t.Parallel()
	for name, c := range map[string]struct {
		args []string
		most limit
	}{
		"operations": {[]string{"--max-txn-ops", "20"}, limit{20, 1 << 30}},
		"bytes":      {[]string{"--max-request-bytes", "100000"}, limit{1 << 30, 100_000}},
	} {
		t.Run(name, func(t *testing.T) {
			e := etcdtest.Start(t, etcdtest.Options{NoFsync: true, Args: c.args})
			s := openUnchecked(t, e.URL(longTimeout))
			_, recs := apply(t, s, creations("a", 600, 2000))
			learned := s.limits.current()
			if learned.ops > c.most.ops || learned.bytes > c.most.bytes {
				t.Errorf("after refusals requests are made for %+v", learned)
			}
			if apply(t, s, creations("b", 600, 2000)); s.limits.learned != learned {
				t.Errorf("what was made for %+v was refused: %+v", learned, s.limits.learned)
			}
			requireRecords(t, s, recs)
			dues := wholeDue(t, s, core.DueQuery{Queue: "q", Stripes: allStripes(64), To: time.UnixMicro(1 << 60), Limit: 500})
			if len(dues) != 1200 {
				t.Errorf("%d records are due of 1,200", len(dues))
			}
		})
	}
}

// TestTooLarge sends a batch in which some operations are too large for any request.
func TestTooLarge(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	ops := creations("a", 3, 10)
	for i := range core.MaxEntries {
		ops[1].History = append(ops[1].History, core.Entry{Slot: i, Time: time.UnixMicro(1), Data: make([]byte, core.MaxEntry), Incident: true})
	}
	for name, url := range map[string]string{
		"settings":           "prefix=a",
		"the server refuses": "prefix=b&max_request_bytes=67108864",
	} {
		a, err := open(t, e.URL(url)).Apply(t.Context(), ops)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if a.Results[0].Err != nil || a.Results[2].Err != nil {
			t.Errorf("%s: beside one that is too large: %v, %v", name, a.Results[0].Err, a.Results[2].Err)
		}
		if err := a.Results[1].Err; !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), "--max-request-bytes") {
			t.Errorf("%s: an operation of 4 MiB: %v", name, err)
		}
	}
}

// TestSizes checks that a planned request never exceeds the limit that it was planned for.
func TestSizes(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true, Args: []string{"--max-request-bytes", "262144"}})
	s := open(t, e.URL("max_request_bytes=262144"))
	for _, state := range []int{0, 100, 30_000} {
		ops := creations(fmt.Sprint("s", state), 500, state)
		for i := range ops {
			ops[i].Announce = true
			ops[i].History = []core.Entry{{Slot: i % 200, Time: time.UnixMicro(7), Data: []byte("d"), Incident: i%2 == 0}}
		}
		_, recs := apply(t, s, ops)
		for i := range recs {
			ops[i].Old, ops[i].New.Due = recs[i], ops[i].New.Due.Add(time.Hour)
		}
		_, recs = apply(t, s, ops)
		for i := range recs {
			ops[i] = core.Op{Old: recs[i], Delete: true, Announce: true}
		}
		apply(t, s, ops)
	}
	if set, learned := s.limits.configured, s.limits.current(); set != learned {
		t.Errorf("the server refused what was made for %+v: %+v is left", set, learned)
	}
}
