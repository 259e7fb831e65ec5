package redis

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/base/epochid"
)

const (
	// crashWindow exceeds the time for which "appendfsync everysec" leaves a write unsynced.
	crashWindow = 3 * time.Second

	// reportPeriod is how long the other pods have to report a loss before a client adopts it. It
	// covers two heartbeats.
	reportPeriod = 2 * time.Second

	// alertPeriod is how long Check reports a loss that a client has adopted by itself.
	alertPeriod = time.Hour
)

// A contact describes a client's latest use of a partition.
type contact struct {
	serverTime time.Time // of the latest reply
	at         time.Time // when that reply arrived

	settled  uint64 // a commit number from at least crashWindow before that reply
	next     uint64 // the commit number that becomes settled after crashWindow
	nextSeen time.Time
}

// record notes a reply, after which commit is the highest known commit number.
func (c *contact) record(commit uint64, serverTime int64, now time.Time) {
	c.serverTime = time.UnixMicro(serverTime)
	c.at = now
	if now.Sub(c.nextSeen) >= crashWindow {
		c.settled = c.next
		c.next = commit
		c.nextSeen = now
	}
}

// accidental reports whether a failover or a crash explains the rollback on the server that f
// describes. Otherwise someone has emptied or restored the store, and must confirm that.
func (e *rollbackError) accidental(f serverInfo, now time.Time) bool {
	runID := f.info["run_id"]
	if !epochid.Related(e.known.id, e.found.id) || !identifiesProcess(runID) || runID == e.known.runID {
		return false
	}
	// A restored server can also have a second offset. However, it has received no replication stream,
	// which only Redis 7 reports, and it has usually started after the old server stopped. The server
	// counts its uptime in whole seconds.
	wasReplica := f.number("second_repl_offset") > 0 && f.info["total_net_repl_input_bytes"] != "0"
	uptime := time.Duration(f.number("uptime_in_seconds")-1) * time.Second
	promoted := wasReplica && uptime >= now.Sub(e.known.contact.at)
	crashed := f.hasAOF() && f.config["appendfsync"] != "always" && e.found.commit >= e.known.contact.settled
	return promoted || crashed
}

// resume adopts the store after an accidental loss, once the other pods have had time to report it.
// It does nothing if one of them has found a restore, or has already adopted the store.
//
// lastUsed is when this client last used the lost data. It counts only if no pod has lost a write.
func (s *Store) resume(ctx context.Context, problem string, lastUsed time.Time) {
	for ctx.Err() == nil && !storetype.IsReadOnly(ctx) {
		reported, err := s.reportedLoss(ctx)
		if err != nil || reported.restored || !reported.pending {
			return
		}
		if reported.age < reportPeriod {
			ctxtime.Sleep(ctx, reportPeriod-reported.age)
			continue
		}
		until := cmp.Or(reported.until, lastUsed)
		alert := fmt.Sprintf("a failover or crash has lost the writes from just before %s (%s)", until.UTC().Format(time.RFC3339), problem)
		if epoch, err := s.adopt(ctx, until, alert); err == nil {
			backend.Logger(s.lifetime).WarnContext(ctx, "a Redis failover or crash has lost writes; resuming with the remaining data",
				slog.String("rollback", problem), slog.String("epoch", epoch))
		}
		return
	}
}

// A loss combines the recent reports of a rollback that has not been adopted.
type loss struct {
	pending  bool          // there is a report
	age      time.Duration // of the first report
	until    time.Time     // when a pod last used the lost data; zero if unknown
	restored bool          // a client has found the store emptied or restored
}

// reportedLoss reads the field that report.lua describes from all partitions.
func (s *Store) reportedLoss(ctx context.Context) (loss, error) {
	fields, err := s.readEpochField(ctx, "loss", s.layout.partitions())
	if err != nil {
		return loss{}, err
	}
	var all loss
	for _, f := range fields {
		var first, latest, used int64
		var restored bool
		if _, err := fmt.Sscan(f.value, &first, &latest, &used, &restored); err != nil || f.now.Sub(time.UnixMilli(latest)) > core.RollbackReportTTL {
			continue
		}
		all.pending = true
		all.age = max(all.age, f.now.Sub(time.UnixMilli(first)))
		all.restored = all.restored || restored
		if until := time.UnixMilli(used); used > 0 && until.After(all.until) {
			all.until = until
		}
	}
	return all, nil
}

// lossFindings reports a recent loss after which the clients have resumed by themselves.
func (s *Store) lossFindings(ctx context.Context) ([]core.Finding, error) {
	fields, err := s.readEpochField(ctx, "alert", 1)
	if err != nil {
		return nil, err
	}
	text, problem, _ := strings.Cut(fields[0].value, " ")
	seconds, _ := strconv.ParseInt(text, 10, 64) // 0 if the field is missing
	if fields[0].now.Sub(time.Unix(seconds, 0)) > alertPeriod {
		return nil, nil
	}
	return []core.Finding{{
		Severe: true, Setting: "rollback",
		Problem: problem + ", and the pods have resumed with the remaining data",
		Remedy:  "repeat the tasks, job changes and token revocations from that time, and review the skipped fire times",
	}}, nil
}

// An epochField is a field of a partition's epoch hash, with the time of the partition's server.
type epochField struct {
	value string // empty if the field is missing
	now   time.Time
}

// readEpochField reads a field of the epoch hash from partitions 0 to partitions-1.
func (s *Store) readEpochField(ctx context.Context, name string, partitions int) ([]epochField, error) {
	return read(ctx, s, func(ctx context.Context, r *readPipeline) ([]epochField, error) {
		values, times := make([]*goredis.SliceCmd, partitions), make([]*goredis.TimeCmd, partitions)
		for partition := range partitions {
			p := r.of(ctx, s.layout.tagOf(partition))
			values[partition], times[partition] = p.HMGet(ctx, s.layout.epoch(partition), name), p.Time(ctx)
		}
		if err := r.exec(ctx); err != nil {
			return nil, err
		}
		fields := make([]epochField, partitions)
		for i := range fields {
			fields[i].value, _ = values[i].Val()[0].(string)
			fields[i].now = times[i].Val()
		}
		return fields, nil
	})
}
