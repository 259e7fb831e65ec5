package notify_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/backend/raft"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
	"github.com/belfry-io/belfry/notify"
)

// TestRelease_PodDiesDuringDelivery checks that another pod resends the message, and that no pod
// sends it again after the receiver has accepted it.
func TestRelease_PodDiesDuringDelivery(t *testing.T) {
	t.Parallel()
	bin := proctest.BuildBelfry(t)
	t.Run("redis", func(t *testing.T) {
		t.Parallel()
		url := proctest.StartRedis(t).URL("")
		killDuringDelivery(t, bin, url, []string{url, url, url})
	})
	t.Run("raft", func(t *testing.T) {
		t.Parallel()
		addrs := []string{proctest.QuietAddr(t), proctest.QuietAddr(t), proctest.QuietAddr(t)}
		client := "raft://" + strings.Join(addrs, ",")
		var members []string
		for _, a := range addrs {
			members = append(members, fmt.Sprintf("%s?dir=%s&listen=%s&advertise=%s", client, t.TempDir(), a, a))
		}
		killDuringDelivery(t, bin, client, members)
	})
}

func killDuringDelivery(t *testing.T, bin, client string, urls []string) {
	t.Helper()
	asked, answered := make(chan notify.Message, 10), make(chan notify.Message, 10)
	dead := make(chan struct{})
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var m notify.Message
		if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
			t.Error(err)
		}
		select {
		case <-dead:
			answered <- m
			w.WriteHeader(http.StatusNoContent)
		default: // no request gets a response until the pod is dead
			asked <- m
			select {
			case <-dead:
			case <-t.Context().Done():
			}
			panic(http.ErrAbortHandler)
		}
	}))
	t.Cleanup(receiver.Close)
	file := filepath.Join(t.TempDir(), "notify.yaml")
	if err := os.WriteFile(file, []byte("receivers: [{url: '"+receiver.URL+"'}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	pods := map[string]*proctest.Pod{}
	for i, url := range urls {
		name := fmt.Sprintf("pod-%d", i)
		pods[name] = proctest.StartPod(t, bin, name, "--backend", url, "--notify-file", file, "--session-ttl", "20s")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*waitfor.Limit)
	defer cancel()
	s := open(ctx, t, client, len(urls))
	job := core.Job{ID: "backup", Handler: "exec", Payload: core.JSON(map[string]any{"argv": []string{"false"}}), Schedule: core.Every(24 * time.Hour)}
	waitfor.Success(t, "the job is stored", func() error { return s.Put(ctx, job) })
	waitfor.Success(t, "the job is triggered", func() error { _, err := s.RunNow(ctx, job.ID); return err })

	first := waitfor.Value(t, "a notification is sent", asked)
	telling := ""
	waitfor.Condition(t, "the sending pod is known", func() bool {
		j, err := s.Job(ctx, notify.JobID)
		if err != nil || len(j.Pending) == 0 {
			return false
		}
		telling = j.Pending[0].Pod
		return pods[telling] != nil
	})
	pods[telling].Kill()
	close(dead)
	if m := waitfor.Value(t, "another pod resends the notification", answered); m.ID != first.ID || m.Title != "backup failed" {
		t.Errorf("got %+v after %+v", m, first)
	}
	var before core.JobStatus
	waitfor.Success(t, "the notifier's job is readable", func() (err error) {
		before, err = s.Job(ctx, notify.JobID)
		return err
	})
	waitfor.Condition(t, "two more checks have run", func() bool {
		j, err := s.Job(ctx, notify.JobID)
		return err == nil && j.Counts.Succeeded >= before.Counts.Succeeded+2
	})
	if len(answered) > 0 {
		t.Errorf("the notification was sent again: %+v", <-answered)
	}
}

// open waits for the store and for all pods. If the pods themselves form the store (Raft), all
// three must have joined so that a quorum survives when one dies.
func open(ctx context.Context, t *testing.T, url string, pods int) *core.Scheduler {
	t.Helper()
	var store core.Store
	waitfor.Condition(t, "the store is open", func() bool {
		scheme, _, _ := strings.Cut(url, ":")
		var err error
		store, err = all.Openers()[scheme](ctx, url)
		return err == nil
	})
	t.Cleanup(func() { _ = store.Close() })
	s, err := core.New(store, nil)
	if err != nil {
		t.Fatal(err)
	}
	waitfor.Condition(t, "all pods have a session", func() bool {
		there, err := s.Pods(ctx)
		return err == nil && len(there) == pods
	})
	if cluster, ok := store.(*raft.Store); ok {
		waitfor.Condition(t, "all members are voters", func() bool {
			now, err := cluster.Status(ctx)
			return err == nil && len(now.Members) == pods && !slices.ContainsFunc(now.Members, func(m raft.Member) bool { return !m.Voter })
		})
	}
	return s
}
