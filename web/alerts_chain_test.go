package web

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestFailedChainStepNeedsAttention(t *testing.T) {
	t.Parallel()
	for period, want := range map[time.Duration]string{24 * time.Hour: "severe", 5 * time.Minute: "notice"} {
		bubble.Test(t, func(t *testing.T) {
			b := newFixture(t, Options{})
			b.put(core.Job{ID: "load", Handler: "bad", Schedule: core.Manual()},
				core.Job{ID: "clean", Handler: "work", Schedule: core.Manual(), OnEnd: []string{"load"}},
				core.Job{ID: "dump", Handler: "work", Schedule: core.Every(period).From(time.Now().Add(time.Second)), OnSuccess: []string{"clean"}})
			time.Sleep(20 * time.Second)
			if got := fmt.Sprint(b.read(http.MethodGet, "/api/v1/overview", "")["needs"]); !strings.Contains(got, "severity:"+want) {
				t.Errorf("every %v: got %s, want %s", period, got, want)
			}
			if got := fmt.Sprint(b.read(http.MethodGet, "/api/v1/jobs/load", "")["upstream"]); got != "[map[id:clean on:end]]" {
				t.Errorf("upstream jobs: %s", got)
			}
		})
	}
}
