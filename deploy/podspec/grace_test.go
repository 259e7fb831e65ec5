package podspec

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/base/shutdown"
)

func TestGracePeriodCoversTheShutdown(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{"raft", "store", "testdata/raft-options", "testdata/redis-options"} {
		workloads := 0
		for _, o := range readObjects(t, filepath.Join("..", "kubernetes", dir)) {
			spec := &o.Spec.Template.Spec
			if len(spec.Containers) == 0 {
				continue
			}
			workloads++
			grace := time.Duration(spec.TerminationGracePeriodSeconds) * time.Second
			if needed := drainOf(t, spec.Containers[0].Args) + shutdown.Overhead; grace <= needed {
				t.Errorf("%s: the grace period is %v, but a pod can need %v", dir, grace, needed)
			}
		}
		if workloads == 0 {
			t.Errorf("%s has no workload", dir)
		}
	}
}

// nightlyJob is the length of a run that a pod without --drain must be able to finish.
const nightlyJob = 5 * time.Hour

func drainOf(t *testing.T, args []string) time.Duration {
	t.Helper()
	for _, arg := range args {
		if text, ok := strings.CutPrefix(arg, "--drain="); ok {
			drain, err := time.ParseDuration(text)
			if err != nil {
				t.Fatal(err)
			}
			return drain
		}
	}
	return nightlyJob
}
