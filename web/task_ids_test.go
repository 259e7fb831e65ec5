package web

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestRoutesAcceptEveryTaskID(t *testing.T) {
	t.Parallel()
	for name, encode := range map[string]func(string) string{"for proxies": inPath, "percent-encoded": url.PathEscape} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			checkEveryTaskID(t, encode)
		})
	}
}

func checkEveryTaskID(t *testing.T, encode func(string) string) {
	t.Helper()
	ids := []string{"a", "a@2026-01-02T03:04:05Z", "b@2026-01-02T03:04:05+01:00", "a b", "é", "%2F", "a/../b", "a//b", "a:run:b"}
	for _, c := range "._/:@+-|=#$%&!?*'()~" {
		ids = append(ids, string(c), "a"+string(c)+"b")
	}
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		for _, id := range ids {
			if _, err := b.s.Enqueue(t.Context(), core.Task{Handler: "bad", ID: id, AtMostOnce: true}); err != nil {
				t.Fatal(err)
			}
		}
		advanceTime(2 * time.Second)
		for _, id := range ids {
			job := core.TaskID("bad", id)
			status, err := b.s.Job(t.Context(), job)
			if err != nil {
				t.Fatal(err)
			}
			segment := encode(job)
			for _, run := range []string{segment, encode(status.Recent[0].Trigger.String())} {
				if got := b.read("GET", "/api/v1/runs/"+run, "")["job"]; got != job {
					t.Errorf("runs/%s explains %v", run, got)
				}
				if w := b.send("GET", "/api/v1/runs/"+run+"/output", ""); !strings.Contains(w.Body.String(), "the disk is full") {
					t.Errorf("the output of %s is %s", run, w.Body)
				}
			}
			b.want(http.StatusOK, "", "GET", "jobs/"+segment, "")
			b.want(http.StatusOK, "no luck", "GET", "jobs/"+segment+"/runs", "")
		}
		for _, id := range ids {
			b.want(http.StatusAccepted, "", "POST", "tasks/"+encode(core.TaskID("bad", id))+"/retry", "")
			if _, err := b.s.Enqueue(t.Context(), core.Task{Handler: "work", ID: id, At: time.Now().Add(time.Hour)}); err != nil {
				t.Fatal(err)
			}
			waiting := encode(core.TaskID("work", id))
			b.want(http.StatusOK, "", "PATCH", "tasks/"+waiting, `{"at": "2001-01-01T00:00:00Z"}`)
			b.want(http.StatusNoContent, "", "PUT", "jobs/"+waiting+"/pause", "")
			b.want(http.StatusNoContent, "", "DELETE", "jobs/"+waiting+"/pause", "")
			b.want(http.StatusNoContent, "", "DELETE", "tasks/"+waiting, "")
		}
	})
}
