package etcd

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/core"
)

var _ core.Checker = (*Store)(nil)

// A clusterStatus holds the information about a cluster that Check examines.
type clusterStatus struct {
	settings     *Settings
	endpoints    []endpointStatus
	members      []*pb.Member
	alarms       []*pb.AlarmMember
	authDisabled bool // user authentication is disabled
	history      history
}

// An endpointStatus is the status reported by the member at one endpoint.
type endpointStatus struct {
	addr   string
	status *pb.StatusResponse // nil if the status request failed
	err    error
}

// A history describes how many old revisions the servers keep.
type history struct {
	revision       int64
	neverCompacted bool // revision 1 can still be read
	long           bool // more than longHistory revisions are kept
}

const (
	shortHistory = 10_000 // up to this many revisions, a lack of compaction is not reported
	longHistory  = 1_000_000
)

// Check implements [core.Checker].
func (s *Store) Check(ctx context.Context) ([]core.Finding, error) {
	v, err := s.readClusterStatus(ctx)
	if err != nil {
		return nil, fmt.Errorf("check: %w", err)
	}
	return slices.Concat(
		v.clusterFindings(), v.versionFindings(), v.endpointFindings(), v.memberFindings(), v.alarmFindings(),
		v.quotaFindings(), v.compactionFindings(), v.authFindings(), s.certificateFindings(ctx),
	), nil
}

// readClusterStatus collects the cluster-wide information and the status of each endpoint.
func (s *Store) readClusterStatus(ctx context.Context) (*clusterStatus, error) {
	v := &clusterStatus{settings: &s.settings}
	err := s.read(ctx, func(ctx context.Context, c *clientv3.Client) error {
		members, err := c.MemberList(ctx)
		if err != nil {
			return err
		}
		alarms, err := pb.NewMaintenanceClient(c.ActiveConnection()).Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_GET})
		v.members, v.alarms = members.Members, alarms.GetAlarms()
		return err
	})
	if err != nil && !permissionDenied(err) {
		return nil, err
	}
	if v.authDisabled, err = s.authDisabled(ctx); err != nil {
		return nil, err
	}
	if v.history, err = s.history(ctx); err != nil {
		return nil, err
	}
	v.endpoints, err = s.statuses(ctx)
	return v, err
}

// authDisabled reports whether user authentication is disabled. A permission error means that
// authentication is enabled, because only administrators may then read this setting.
func (s *Store) authDisabled(ctx context.Context) (yes bool, err error) {
	err = s.read(ctx, func(ctx context.Context, c *clientv3.Client) error {
		r, err := c.AuthStatus(ctx)
		yes = err == nil && !r.Enabled
		return err
	})
	if permissionDenied(err) {
		return false, nil
	}
	return yes, err
}

// history checks whether old revisions that should have been compacted can still be read.
func (s *Store) history(ctx context.Context) (h history, err error) {
	// kept reports whether a revision can be read. Revision 0 means the current revision.
	kept := func(revision int64) (bool, error) {
		err := s.read(ctx, func(ctx context.Context, c *clientv3.Client) error {
			r, err := c.Get(ctx, s.keys.epoch(), clientv3.WithRev(revision), clientv3.WithKeysOnly())
			if err == nil {
				h.revision = r.Header.GetRevision()
			}
			return err
		})
		if compacted(err) {
			return false, nil
		}
		return err == nil, err
	}
	if _, err := kept(0); err != nil {
		return history{}, err
	}
	if h.revision > shortHistory {
		if h.neverCompacted, err = kept(1); err != nil {
			return history{}, err
		}
	}
	if h.revision > longHistory {
		h.long, err = kept(h.revision - longHistory)
	}
	return h, err
}

// statuses requests the status of all endpoints concurrently.
func (s *Store) statuses(ctx context.Context) ([]endpointStatus, error) {
	if err := s.begin(); err != nil {
		return nil, err
	}
	defer s.calls.Done()
	all := make([]endpointStatus, len(s.members))
	var asking sync.WaitGroup
	for i, m := range s.members {
		asking.Go(func() {
			all[i].addr = m.addr
			a := s.attempt(ctx, m, func(ctx context.Context, c *clientv3.Client) (err error) {
				all[i].status, err = statusOf(ctx, c)
				return err
			})
			all[i].err = a.err
		})
	}
	asking.Wait()
	slices.SortFunc(all, func(a, b endpointStatus) int {
		return slices.Index(s.settings.Endpoints, a.addr) - slices.Index(s.settings.Endpoints, b.addr)
	})
	return all, s.ended(ctx)
}

// loopback reports whether all endpoints are loopback addresses.
func (s *Settings) loopback() bool {
	return !slices.ContainsFunc(s.Endpoints, func(e string) bool {
		host, _, _ := net.SplitHostPort(e)
		ip := net.ParseIP(host)
		return host != "localhost" && (ip == nil || !ip.IsLoopback())
	})
}
