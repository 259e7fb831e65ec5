package transport

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// The leader of a pushRig has no main loop, so an address change lasts until the test ends it.
func TestRepliesWaitForAddressChange(t *testing.T) {
	entries := func(r *pushRig) error {
		return r.leader.AppendEntries("follower", followerAddr, appendRequest(2, 3, 1, 1), &hraft.AppendEntriesResponse{})
	}
	heartbeat := func(r *pushRig) error {
		return r.leader.AppendEntries("follower", followerAddr, appendRequest(2, 0, 0, 0), &hraft.AppendEntriesResponse{})
	}
	staleSnapshot := func(r *pushRig) error {
		r.replicate(appendRequest(3, 0, 0, 0)) // takes the follower to term 3
		request := &hraft.InstallSnapshotRequest{ProtocolVersion: hraft.ProtocolVersionMax, Term: 2}
		return r.leader.InstallSnapshot("follower", followerAddr, request, &hraft.InstallSnapshotResponse{}, strings.NewReader(""))
	}

	for name, tc := range map[string]struct {
		send     func(*pushRig) error
		moving   hraft.ServerID
		canceled bool // otherwise the main loop ends the change
		held     bool
	}{
		"entries":                      {send: entries, moving: "follower", held: true},
		"entries until a cancellation": {send: entries, moving: "follower", canceled: true, held: true},
		"a snapshot":                   {send: staleSnapshot, moving: "follower", held: true},
		"a heartbeat":                  {send: heartbeat, moving: "follower"},
		"another member moves":         {send: entries, moving: "other"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := newPushRig(t)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				var replied atomic.Bool
				go r.leader.ChangeAddress(ctx, tc.moving, func() hraft.IndexFuture {
					go func() {
						if err := tc.send(r); err != nil {
							t.Error(err)
						}
						replied.Store(true)
					}()
					return nil
				})

				time.Sleep(time.Second)
				if held := !replied.Load(); held != tc.held {
					t.Errorf("the reply is held back: %v, want %v", held, tc.held)
				}

				if tc.canceled {
					cancel()
				} else {
					select {
					case <-r.leader.Consumer():
					default:
						t.Error("the change does not wait for the main loop")
					}
				}
				time.Sleep(time.Second)
				if !replied.Load() {
					t.Error("the reply is still held back after the change")
				}
			})
		})
	}
}
