package cli

import "testing"

func TestZeroFlagsOfAJob(t *testing.T) {
	t.Parallel()
	withFleet(t, 0, noWork, func(f *virtualFleet) {
		const add = "job add j --handler work --every 1h --group g "
		for _, flag := range []string{"--keep", "--max-runs", "--group-limit", "--retry-delay", "--misfire-limit"} {
			f.run(ExitUsage, add+flag+" 0", flag+": the value is zero")
		}
		f.run(0, add+"--retry-jitter 0 --timeout 0 --max-runs 2 --group-limit 3")
		f.run(0, "job get j", "retry.jitter -1", "max_runs 2", "group_limit 3")
		f.run(0, "job update j --max-runs 0 --group-limit 0")
		f.run(0, "job get j", "retry.jitter -1", "!max_runs", "!group_limit")
	})
}
