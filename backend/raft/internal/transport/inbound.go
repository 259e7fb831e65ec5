package transport

import (
	hraft "github.com/hashicorp/raft"
)

// hashicorp/raft handles heartbeats outside its main loop, so that a slow disk does not delay them.
// That handler changes the term and the state while the main loop relies on them, which can give a
// term two leaders (hashicorp/raft issue 695). This file passes every request to the main loop
// instead, and keeps heartbeats fast by answering those that cannot change the term.

// SetHeartbeatHandler ignores the handler of hashicorp/raft and installs handleHeartbeat.
func (t *Transport) SetHeartbeatHandler(func(hraft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(t.handleHeartbeat)
}

// Consumer returns the channel from which Raft's main loop takes requests.
func (t *Transport) Consumer() <-chan hraft.RPC { return t.requests }

// handleHeartbeat queues a heartbeat for the main loop. It acknowledges a heartbeat of the current
// term immediately. The acknowledgement only states that this member has not entered a later term,
// so it is true whatever the main loop is doing.
func (t *Transport) handleHeartbeat(rpc hraft.RPC) {
	heartbeat, ok := rpc.Command.(*hraft.AppendEntriesRequest)
	if !ok || heartbeat.Term != t.member.CurrentTerm() {
		select {
		case t.heartbeats <- rpc:
		case <-t.closed:
		}
		return
	}
	select {
	case t.heartbeats <- unanswered(heartbeat): // resets the election timer
	default: // the main loop is busy, and another heartbeat is waiting for it
	}
	rpc.Respond(&hraft.AppendEntriesResponse{
		ProtocolVersion: hraft.ProtocolVersionMax, Term: heartbeat.Term, Success: true,
	}, nil)
}

// unanswered returns a request whose response is discarded.
func unanswered(command any) hraft.RPC {
	return hraft.RPC{Command: command, RespChan: make(chan hraft.RPCResponse, 1)}
}

// Start begins to pass requests to the main loop. The caller must wait until Raft has started,
// because the transport compares each request with the state that Raft has restored.
func (t *Transport) Start() { go t.dispatch() }

// dispatch passes heartbeats and all other requests to the main loop, until the transport is closed.
func (t *Transport) dispatch() {
	for {
		select {
		case rpc := <-t.NetworkTransport.Consumer():
			switch request := rpc.Command.(type) {
			case *hraft.InstallSnapshotRequest:
				t.receiveSnapshot(rpc, request)
			case *hraft.AppendEntriesRequest:
				t.skipCompacted(request)
				t.deliver(rpc)
			case *hraft.TimeoutNowRequest: // the next request must find the member a candidate
				response := t.call(rpc)
				rpc.Respond(response.Response, response.Error)
			default:
				t.deliver(rpc)
			}
		case rpc := <-t.heartbeats:
			t.deliver(rpc)
		case <-t.closed:
			return
		}
	}
}

// deliver waits until the main loop takes the request, or until the transport is closed.
func (t *Transport) deliver(rpc hraft.RPC) {
	if t.member.IsCandidate() {
		rpc.Command = withoutLeader(rpc.Command)
	}
	select {
	case t.requests <- rpc:
	case <-t.closed:
	}
}

// call delivers a request and returns the main loop's response, which the sender does not receive.
func (t *Transport) call(rpc hraft.RPC) hraft.RPCResponse {
	responses := make(chan hraft.RPCResponse, 1)
	rpc.RespChan = responses
	t.deliver(rpc)
	select {
	case response := <-responses:
		return response
	case <-t.closed:
		return hraft.RPCResponse{Error: hraft.ErrTransportShutdown}
	}
}

// Close stops the transport. Raft calls it at shutdown.
func (t *Transport) Close() error {
	t.closeOnce.Do(func() { close(t.closed) })
	return t.NetworkTransport.Close()
}
