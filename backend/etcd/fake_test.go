package etcd

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// A fakeServer is an etcd gRPC server that reports a chosen version and returns chosen errors.
type fakeServer struct {
	pb.UnimplementedKVServer
	pb.UnimplementedLeaseServer
	pb.UnimplementedMaintenanceServer
	pb.UnimplementedWatchServer

	addr    string
	version string
	puts    atomic.Int32
	answer  atomic.Pointer[error]
	most    atomic.Int64 // range requests with a higher limit get no response; 0 means no maximum

	keepAliveTimeout atomic.Int64 // the time that was left for the latest keep-alive

	// header, if set, returns the header or the error for a transaction.
	header atomic.Pointer[func(*pb.TxnRequest) (*pb.ResponseHeader, error)]
}

// startFake starts a fakeServer that stops when the test ends.
func startFake(t *testing.T, version string) *fakeServer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &fakeServer{addr: l.Addr().String(), version: version}
	s := grpc.NewServer()
	pb.RegisterKVServer(s, f)
	pb.RegisterLeaseServer(s, f)
	pb.RegisterMaintenanceServer(s, f)
	pb.RegisterWatchServer(s, f)
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	t.Cleanup(func() {
		s.Stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return f
}

// Status returns the configured version.
func (f *fakeServer) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	return &pb.StatusResponse{Header: &pb.ResponseHeader{}, Version: f.version}, nil
}

// Txn applies nothing and returns empty results.
func (f *fakeServer) Txn(ctx context.Context, req *pb.TxnRequest) (*pb.TxnResponse, error) {
	resp := &pb.TxnResponse{Header: &pb.ResponseHeader{}}
	if header := f.header.Load(); header != nil {
		var err error
		if resp.Header, err = (*header)(req); err != nil {
			return nil, err
		}
	}
	for _, op := range req.GetSuccess() {
		if most := f.most.Load(); most > 0 && op.GetRequestRange().GetLimit() > most {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		resp.Responses = append(resp.Responses, &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: &pb.RangeResponse{}}})
	}
	return resp, nil
}

// Put returns the configured error.
func (f *fakeServer) Put(context.Context, *pb.PutRequest) (*pb.PutResponse, error) {
	f.puts.Add(1)
	return nil, *f.answer.Load()
}

// LeaseKeepAlive records the request's timeout and never responds.
func (f *fakeServer) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	deadline, _ := stream.Context().Deadline()
	f.keepAliveTimeout.Store(int64(time.Until(deadline)))
	<-stream.Context().Done()
	return nil
}

// Watch accepts the stream but never starts a watch.
func (*fakeServer) Watch(w pb.Watch_WatchServer) error {
	<-w.Context().Done()
	return nil
}

// Range returns an empty result.
func (*fakeServer) Range(context.Context, *pb.RangeRequest) (*pb.RangeResponse, error) {
	return &pb.RangeResponse{Header: &pb.ResponseHeader{}}, nil
}
