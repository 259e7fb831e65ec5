package proctest

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// SkipIfShort skips the test under -short, which allows no servers and no builds. The reason
// completes the sentence "The test ...".
func SkipIfShort(t testing.TB, reason string) {
	t.Helper()
	if testing.Short() {
		t.Skipf("-short: the test %s; run it without -short", reason)
	}
}

// Find returns the path of a program that a test needs. An environment variable overrides the PATH,
// for example BELFRY_REDIS_SERVER for redis-server. Find skips the test under -short, and calls
// [Missing] if the program is not installed.
func Find(t testing.TB, server, binary string) string {
	t.Helper()
	SkipIfShort(t, "runs "+binary)
	if other := os.Getenv("BELFRY_" + strings.ToUpper(strings.ReplaceAll(binary, "-", "_"))); other != "" {
		binary = other
	}
	path, err := exec.LookPath(binary)
	if err != nil {
		Missing(t, server, err.Error())
	}
	return path
}

// Missing skips a test that lacks a requirement. It fails the test instead if BELFRY_REQUIRE, a list
// such as "redis,etcd", names the requirement.
func Missing(t testing.TB, requirement, reason string) {
	t.Helper()
	for name := range strings.SplitSeq(os.Getenv("BELFRY_REQUIRE"), ",") {
		if strings.TrimSpace(name) == requirement {
			t.Fatalf("%s is required (BELFRY_REQUIRE): %s", requirement, reason)
		}
	}
	t.Skipf("NOT TESTED: %s (BELFRY_REQUIRE=%s makes this a failure)", reason, requirement)
}
