package admin_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// Heartbeats of the last unsupported release and of the first supported one.
const (
	heartbeat050 = `{"q":["other"],"mv":true,"lanes":true,"mon":true,"takes":true}`
	heartbeat060 = `{"q":["other"],"mv":true,"lanes":true,"mon":true,"takes":true,"ej":true}`
)

// simulatePod opens a session with the given heartbeat, and renews it until kill is called.
func simulatePod(c *clustertest.Cluster, name, heartbeat string) (kill func()) {
	ctx, kill := context.WithCancel(c.T.Context())
	session, err := c.Store.OpenSession(ctx, core.Session{ID: name, Pod: name, TTL: time.Minute, Info: []byte(heartbeat)})
	c.Must(err)
	go func() {
		for err == nil {
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Second):
				session, err = c.Store.RenewSession(ctx, session)
			}
		}
	}()
	return kill
}

func metadata(c *clustertest.Cluster) core.Record {
	recs, err := c.Store.Get(c.T.Context(), core.GetQuery{Keys: []string{keyspace.MetaKey}})
	c.Must(err)
	return recs[0]
}

func setMetadata(c *clustertest.Cluster, state string) {
	applied, err := c.Store.Apply(c.T.Context(), []core.Op{{Old: metadata(c), New: core.Record{State: []byte(state)}, Announce: true}})
	c.Must(err)
	c.Must(applied.Results[0].Err)
}

// Without these members, version 0.6.0 leaves a pod out of every_pod runs and out of the lanes, stops
// packing logs, and reports the pod as too old.
func TestHeartbeatSuitsVersion060(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		c.Aliases = []string{"http"}
		c.Start(core.Options{Name: "pod"}, nil)
		time.Sleep(2 * time.Second)
		sessions, err := c.Store.Sessions(t.Context())
		c.Must(err)
		heartbeat := sessions[0].Info
		for _, member := range []string{`"mv":true`, `"lanes":true`, `"mon":true`, `"takes":true`, `"ej":true`, `"ov":0`, `"af":2`, `"f":1`, `"d":2`} {
			if !bytes.Contains(heartbeat, []byte(member)) {
				t.Errorf("the heartbeat lacks %s: %s", member, heartbeat)
			}
		}
		var info struct {
			Handlers []string `json:"h"`
		}
		c.Must(json.Unmarshal(heartbeat, &info))
		if !slices.Contains(info.Handlers, "newer pods only") || !slices.Contains(info.Handlers, "http response options") {
			t.Errorf("the handlers %q lack one that every_pod runs need", info.Handlers)
		}

		// A command of that version reads these members from a server.
		pods, err := c.Client().Pods(t.Context())
		c.Must(err)
		text, err := json.Marshal(pods)
		c.Must(err)
		if !bytes.Contains(text, []byte(`"monitors":true`)) || !bytes.Contains(text, []byte(`"obeys_overrides":true`)) {
			t.Errorf("the pods are %s", text)
		}
	})
}

func TestPodRefusesToStartBesideAnUnsupportedPod(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		defer simulatePod(c, "previous", heartbeat060)()
		kill := simulatePod(c, "ancient", heartbeat050)
		c.Enqueue(core.Task{Handler: "work"})

		err := c.Start(core.Options{Name: "refused"}, nil).WaitForExit()
		if !errors.Is(err, core.ErrConflict) || !strings.HasSuffix(err.Error(), "running: ancient; upgrade them to 0.6.0 first, or stop them") {
			t.Errorf("Run returned %v", err)
		}
		c.WantRuns("", 0)

		kill() // leaves the session open
		c.Start(core.Options{Name: "accepted"}, nil)
		time.Sleep(15 * time.Second)
		c.WantRuns("", 1)
	})
}

func TestRefusedPodChangesNoJob(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		kill := simulatePod(c, "ancient", heartbeat050)
		client := c.Client()
		jobs := []core.Job{{ID: "report", Handler: "work", Schedule: core.Every(time.Hour)}}
		opts := &core.SyncOptions{Timeout: 2 * time.Second} // shorter than the wait for a killed pod's heartbeat
		if _, err := client.Sync(t.Context(), "app", jobs, opts); !errors.Is(err, core.ErrConflict) {
			t.Errorf("Sync returned %v", err)
		}
		client.Handle("work", func(context.Context, core.Run) error { return nil })
		if err := client.Put(t.Context(), jobs...); !errors.Is(err, core.ErrConflict) {
			t.Errorf("Put returned %v", err)
		}
		if _, err := client.Job(t.Context(), "report"); !errors.Is(err, core.ErrNotFound) {
			t.Errorf("after the refusal, Job returned %v", err)
		}

		kill()
		if r, err := client.Sync(t.Context(), "app", jobs, opts); err != nil || len(r.Jobs) != 1 {
			t.Errorf("beside a killed pod, Sync returned %+v, %v", r, err)
		}
		began := time.Now()
		if _, err := client.Sync(t.Context(), "app", jobs, opts); err != nil || time.Since(began) > time.Second {
			t.Errorf("the next Sync returned %v after %v", err, time.Since(began))
		}
	})
}

func TestPodExitsWhenTheFormatBecomesNewer(t *testing.T) {
	work := func(context.Context, core.Run) error { bubble.Sleep(10 * time.Second); return nil }
	clustertest.WithPods(t, 1, work, func(t *testing.T, c *clustertest.Cluster) {
		c.Put(core.Job{ID: "tick", Handler: "work", Schedule: core.Every(time.Second), Overlap: core.OverlapAllow})
		time.Sleep(3 * time.Second)
		setMetadata(c, `{"format":3,"stripes":64,"level":2}`)
		changed := time.Now()
		if err := c.Pods[0].WaitForExit(); !errors.Is(err, core.ErrFormat) || errors.Is(err, core.ErrDrained) || errors.Is(err, core.ErrUncertain) {
			t.Errorf("Run returned %v", err)
		}
		runs := c.Ran("tick")
		if last := runs[len(runs)-1].At; last.Sub(changed) > 2*time.Second || time.Since(last) < 10*time.Second {
			t.Errorf("the last run began %v after the change, and %v before the exit", last.Sub(changed), time.Since(last))
		}
		if err := c.Start(core.Options{Name: "later"}, nil).WaitForExit(); !errors.Is(err, core.ErrFormat) {
			t.Errorf("the next pod's Run returned %v", err)
		}
	})
}

func TestFinishUpgrade(t *testing.T) {
	const latest = `{"format":1,"stripes":64,"level":2}` // as in a new store of version 0.6.0
	for before, level := range map[string]int{
		`{"format":1,"stripes":64}`:                      1,
		`{"format":1,"stripes":64,"level":1}`:            1,
		`{"format":1,"stripes":64,"level":2,"undo":"x"}`: 2,
	} {
		clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
			ctx, client := t.Context(), c.Client()
			if got := metadata(c).State; string(got) != latest {
				t.Errorf("a new store has the metadata %s", got)
			}
			setMetadata(c, before)
			defer simulatePod(c, "previous", heartbeat060)()
			kill := simulatePod(c, "ancient", heartbeat050)
			if u, err := admin.New(client).Upgrade(ctx); err != nil || fmt.Sprint(u) != fmt.Sprint(admin.Upgrade{Level: level, Latest: 2, OlderPods: []string{"ancient"}}) {
				t.Errorf("with %s: %+v, %v", before, u, err)
			}
			if err := admin.New(client).FinishUpgrade(ctx); !errors.Is(err, core.ErrConflict) || string(metadata(c).State) != before {
				t.Errorf("beside an older pod: %v, with the metadata %s", err, metadata(c).State)
			}

			kill()
			time.Sleep(2 * time.Minute)
			c.Must(admin.New(client).FinishUpgrade(ctx))
			finished := metadata(c)
			c.Must(admin.New(client).FinishUpgrade(ctx))
			if got := metadata(c); string(got.State) != latest || got.Version != finished.Version {
				t.Errorf("%s became %s, and then %s", before, finished.State, got.State)
			}
		})
	}
}
