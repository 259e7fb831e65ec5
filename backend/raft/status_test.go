package raft

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/raft/internal/testutil"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestStatusWithoutLeader checks that, without a leader, the reachability of other members is
// reported as unknown.
func TestStatusWithoutLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2)
		c.kill(0) // the only voter
		waitfor.Success(t, "the member reports that there is no leader", func() error {
			st, err := c.mem[1].Status(t.Context())
			if err != nil {
				return err
			}
			if st.Leader != "" {
				return fmt.Errorf("%s still leads", st.Leader)
			}
			for _, m := range st.Members {
				if m.Unknown != (m.ID != st.ID) {
					return fmt.Errorf("%s says %+v", st.ID, m)
				}
			}
			return nil
		})
		found, err := c.mem[1].Check(t.Context())
		if summary := summarizeFindings(found); err != nil || len(summary) < 2 || summary[0] != "leader!" || !strings.Contains(fmt.Sprint(found), "the member is unreachable from this machine") {
			t.Errorf("%v, %+v", err, found)
		}
	})
}

// TestNoLocalPod checks that a client of the default local cluster gets one hint about starting a
// pod, instead of an error for each port.
func TestNoLocalPod(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := New(ctx, Settings{Hosts: backend.LocalRaft(), network: testutil.NewPipeNetwork()})
		if !errors.Is(err, errNoLocalPod) || strings.Contains(err.Error(), "\n") {
			t.Errorf("the machine's own: %v", err)
		}
		_, err = New(ctx, Settings{Hosts: []string{"a:7000"}, network: testutil.NewPipeNetwork()})
		if err == nil || errors.Is(err, errNoLocalPod) {
			t.Errorf("another one: %v", err)
		}
	})
}
