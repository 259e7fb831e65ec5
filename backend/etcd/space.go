package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/storetype"
)

var _ core.SpaceReporter = (*Store)(nil)

const (
	defaultQuota = 2 << 30 // bytes; assumed for servers older than 3.6, which do not report their quota
	lowPercent   = 80      // share of the quota at which space is low
)

// Space implements [core.SpaceReporter]. It returns the zero Space if the user may not read the
// members' status.
func (s *Store) Space(ctx context.Context) (core.Space, error) {
	endpoints, err := s.statuses(ctx)
	if err != nil {
		return core.Space{}, fmt.Errorf("space: %w", err)
	}
	var fullest core.Space
	var failures []error
	low := false
	for _, e := range endpoints {
		if e.status == nil {
			if !permissionDenied(e.err) {
				failures = append(failures, e.err)
			}
			continue
		}
		space := spaceOf(e.status)
		low = low || space.Low
		if fullest.Limit == 0 || space.Limit > 0 && space.Limit-space.Used < fullest.Limit-fullest.Used {
			fullest = space
		}
	}
	if len(failures) == len(endpoints) {
		return core.Space{}, fmt.Errorf("space: %w", errors.Join(failures...))
	}
	fullest.Low = low
	// A record has three keys. A value that just exceeds a database page wastes most of two pages.
	fullest.Cost = storetype.SpaceCost{Record: 130, KeyCopies: 3, SlackPercent: 150, MaxSlack: 8 << 10}
	return fullest, nil
}

// spaceOf returns one member's space. etcd applies its quota to the size of the database file, but
// reuses the file's free pages. Those pages therefore count as free until the alarm is raised.
func spaceOf(status *pb.StatusResponse) core.Space {
	used, quota := status.GetDbSizeInUse(), quotaOf(status)
	noSpace := func(problem string) bool { return strings.Contains(problem, pb.AlarmType_NOSPACE.String()) }
	switch {
	case slices.ContainsFunc(status.GetErrors(), noSpace):
		return core.Space{Used: max(used, quota), Limit: max(used, quota), Low: true}
	case quota < 0:
		return core.Space{Used: used}
	}
	return core.Space{Used: used, Limit: quota, Low: nearQuota(status)}
}

// quotaOf returns a member's quota in bytes. A negative quota means unlimited.
func quotaOf(status *pb.StatusResponse) int64 { return cmp.Or(status.GetDbSizeQuota(), defaultQuota) }

// nearQuota reports whether a member's database file is close to its quota.
func nearQuota(status *pb.StatusResponse) bool {
	quota := quotaOf(status)
	return quota > 0 && status.GetDbSize() >= quota/100*lowPercent
}
