package web

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// recentRuns returns "JOB:STATE" for the runs on all pages, and the first page.
func (b *fixture) recentRuns(query string, headers ...string) (runs []string, first recentRunList) {
	b.t.Helper()
	for after := ""; ; {
		var page recentRunList
		w := b.send("GET", "/api/v1/recent-runs?"+query+"&after="+url.QueryEscape(after), "", headers...)
		if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil || w.Code != http.StatusOK {
			b.t.Fatal(err, w.Body)
		}
		for _, run := range page.Runs {
			runs = append(runs, run.Job+":"+cmp.Or(run.State, run.Kind.String()))
		}
		if after == "" {
			first = page
		}
		if after = page.After; after == "" {
			return runs, first
		}
	}
}

func (b *fixture) runEach(ids ...string) {
	b.t.Helper()
	for _, id := range ids {
		if _, err := b.s.RunNow(b.t.Context(), id); err != nil {
			b.t.Fatal(err)
		}
		advanceTime(2 * time.Second)
	}
}

// startQuietPod runs a pod named "second", whose only handler succeeds without output.
func (b *fixture) startQuietPod(handler string) {
	b.t.Helper()
	s, err := core.New(b.store, &core.Options{Name: "second", OnEvent: func(core.Event) {}})
	if err != nil {
		b.t.Fatal(err)
	}
	s.Handle(handler, func(context.Context, core.Run) error { return nil })
	ended := make(chan error, 1)
	go func() { ended <- s.Run(b.t.Context()) }()
	b.t.Cleanup(func() { <-ended })
	advanceTime(5 * time.Second)
}

func TestRecentRuns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.startQuietPod("quiet")
		up := core.Job{ID: "up", Handler: "work", Schedule: core.At(time.Now().Add(3 * time.Second)), OnSuccess: []string{"down"}}
		b.put(up, hourly("down", "work"), hourly("a/Live", "slow"), hourly("a/quiet", "quiet"), hourly("bad", "bad"), hourly("gone", "bad"))
		advanceTime(6 * time.Second)
		b.runEach("a/Live", "gone", "a/quiet", "bad")
		b.read("DELETE", "/api/v1/jobs/gone", "")
		b.enqueue(1, core.Task{Handler: "bad", ID: "1", AtMostOnce: true})
		advanceTime(2 * time.Second)

		const manual = "a/Live:started bad:failed a/quiet:succeeded gone:failed"
		for query, want := range map[string]string{
			"":                           manual + " down:succeeded up:succeeded",
			"manual=true":                manual,
			"job=A/l":                    "a/Live:started",
			"job=bad":                    "bad:failed",
			"job=bad~1":                  "bad~1:failed",
			"kind=failed&kind=lost":      "bad:failed gone:failed",
			"kind=succeeded&manual=true": "a/quiet:succeeded",
			"q=LUCK+bad":                 "bad:failed",
			"q=nothing":                  "",
		} {
			for _, limit := range []string{"&limit=1", ""} {
				if runs, page := b.recentRuns(query + limit); strings.Join(runs, " ") != want || len(page.Notes) != 1 || page.Partial {
					t.Errorf("%s%s: got %v with %q, want %s", query, limit, runs, page.Notes, want)
				}
			}
		}
		for field, value := range map[string]string{"after": "1,2", "kind": "x", "manual": "x", "limit": "1001", "q": strings.Repeat("a+", maxSearchWords+1)} {
			b.want(422, `"field":"`+field+`"`, "GET", "recent-runs?"+field+"="+value, "")
		}
	})
}

func TestRecentRunsOnEveryPod(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.startQuietPod("work")
		b.put(core.Job{ID: "trim", Handler: "work", EveryPod: "all", Schedule: core.At(time.Now().Add(10 * time.Second))})
		advanceTime(15 * time.Second)
		b.runEach("trim")
		advanceTime(5 * time.Second)
		for query, want := range map[string]int{"limit=1": 4, "manual=true": 2, "q=second": 2} {
			if runs, _ := b.recentRuns(query); len(runs) != want {
				t.Errorf("%s: got %v, want %d runs", query, runs, want)
			}
		}
	})
}

func TestRecentRunsKeepToTheScope(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newTeams(t)
		for name, scope := range scopes {
			token := b.as(name, admintype.RoleViewer, scope)
			for query, want := range map[string]string{"limit=1": "ours/job:succeeded", "job=" + otherTeam + "/job": "", "q=luck": ""} {
				if runs, _ := b.recentRuns(query, token...); strings.Join(runs, " ") != want {
					t.Errorf("%s, %s: got %v, want %s", name, query, runs, want)
				}
			}
		}
	})
}

func TestSearchOfRunsContinues(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		for i := range maxHistories + 1 {
			b.put(core.Job{ID: userID(i), Handler: "bad", Schedule: core.At(time.Now().Add(3 * time.Second))})
		}
		advanceTime(6 * time.Second)
		runs, first := b.recentRuns("q=luck&limit=1000")
		if len(runs) != maxHistories+1 || len(first.Runs) != maxHistories || !first.StoppedEarly {
			t.Errorf("got %d runs, %d on the first page, stopped early: %v", len(runs), len(first.Runs), first.StoppedEarly)
		}
	})
}

func TestCollectorKeepsTheNewestRuns(t *testing.T) {
	t.Parallel()
	for _, n := range []int{maxCandidates, maxCandidates + 1, 10 * maxCandidates} {
		start, _ := parseRunPosition("")
		c := newRunCollector(&snapshot{}, &runFilter{}, start)
		var job core.JobStatus
		for i := range n {
			job.Recent = append(job.Recent, core.Outcome{Kind: core.Succeeded, Ended: time.UnixMilli(int64(i * 7919 % n))})
		}
		c.addJob(&job, summaryIsPartial)
		c.finish()
		if last := c.candidates[len(c.candidates)-1].position.ended; len(c.candidates) != maxCandidates || last != int64(n-maxCandidates) || c.truncated != (n > maxCandidates) {
			t.Errorf("%d runs: kept %d down to %d, truncated: %v", n, len(c.candidates), last, c.truncated)
		}
	}
}

func TestRelease_RecentRunsOfALargeCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		b.putUsers(11_000, nil)
		b.runEach(userID(10_900))
		runs, page := b.recentRuns("job=user-010")
		if !slices.Equal(runs, []string{fmt.Sprint(userID(10_900), ":succeeded")}) || !page.Partial || page.Notes[0] != noteLargeCluster {
			t.Errorf("got %v with %q", runs, page.Notes)
		}
		if runs, _ := b.recentRuns("job=user-010", b.as("other", admintype.RoleViewer, admintype.Grant{Queues: []string{"other"}})...); len(runs) > 0 {
			t.Errorf("another team sees %v", runs)
		}
	})
}
