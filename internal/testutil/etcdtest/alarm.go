package etcdtest

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// SetFull raises or clears the alarm that etcd raises when its database reaches the quota. Unlike
// the other methods, it may be called from any goroutine.
func (e *Cluster) SetFull(ctx context.Context, full bool) error {
	action := map[bool]pb.AlarmRequest_AlarmAction{true: pb.AlarmRequest_ACTIVATE, false: pb.AlarmRequest_DEACTIVATE}[full]
	return e.Ask(func(_ context.Context, c *clientv3.Client) error {
		_, err := pb.NewMaintenanceClient(c.ActiveConnection()).Alarm(ctx, &pb.AlarmRequest{Action: action, Alarm: pb.AlarmType_NOSPACE})
		return err
	})
}
