package etcd

import (
	"fmt"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
)

// BenchmarkLayoutsAhead measures a pod's per-second prefetch of 1,000 due jobs in 32 stripes.
func BenchmarkLayoutsAhead(b *testing.B) {
	const jobs, stripes = 1000, 32
	e := etcdtest.Start(b, etcdtest.Options{})
	s, err := tryOpen(b.Context(), e.URL(""))
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close() //nolint:errcheck // no calls are in progress
	ops := make([]core.Op, jobs)
	at := time.UnixMicro(2_000_000_000_000_000).UTC()
	for i := range ops {
		ops[i] = core.Op{
			Old: core.Record{Key: fmt.Sprintf("team-%d/report-%05d", i%7, i), Stripe: i % stripes},
			New: core.Record{Queue: "default", Due: at.Add(time.Duration(i) * time.Millisecond), State: make([]byte, benchState)},
		}
	}
	if _, err := s.Apply(b.Context(), ops); err != nil {
		b.Fatal(err)
	}
	sc := &benchEnv{keys: keys{"B"}, c: e.Client(b), pid: e.Members[0].Pid()}
	one := make([]*pb.RequestOp, 0, stripes)
	for i := range stripes {
		one = append(one, rangeOp(&pb.RangeRequest{
			Key: []byte(sc.keys.dueFrom("default", i, at)), RangeEnd: []byte(sc.keys.dueFrom("default", i, at.Add(time.Second))), Limit: jobs,
		}))
	}
	for i := range ops {
		r := &ops[i].New
		_, err := sc.c.Put(b.Context(), sc.keys.due("default", ops[i].Old.Stripe, r.Due, ops[i].Old.Key), string(encodeRecord(r, ops[i].Old.Stripe)))
		if err != nil {
			b.Fatal(err)
		}
	}
	b.Run("A,ranges-and-records", func(b *testing.B) {
		q := core.DueQuery{Queue: "default", Stripes: allStripes(stripes), From: at, To: at.Add(time.Second), Limit: core.MaxBatch}
		sc.read(b, func() (int, error) {
			recs, err := s.Due(b.Context(), q)
			return len(recs), err
		})
	})
	b.Run("B,ranges", func(b *testing.B) {
		sc.read(b, func() (n int, err error) {
			r, err := sendTxn(b.Context(), sc.c, &pb.TxnRequest{Success: one})
			for _, a := range r.GetResponses() {
				for _, kv := range a.GetResponseRange().GetKvs() {
					if _, err := decodeRecord("", kv.GetModRevision(), kv.GetValue()); err != nil {
						return 0, err
					}
					n++
				}
			}
			return n, err
		})
	})
}

// read benchmarks one method of reading all jobs.
func (sc *benchEnv) read(b *testing.B, all func() (int, error)) {
	b.Helper()
	client, server := ownCPU(b), cpuOf(b, sc.pid)
	records := 0
	for b.Loop() {
		n, err := all()
		if err != nil || n != core.MaxBatch {
			b.Fatalf("%d records, %v", n, err)
		}
		records += n
	}
	b.ReportMetric(float64((ownCPU(b)-client).Nanoseconds())/float64(records)/1000, "client-us/record")
	b.ReportMetric(float64((cpuOf(b, sc.pid)-server).Nanoseconds())/float64(records)/1000, "server-us/record")
}
