// Package compat tests the current source against every release. It covers the Go API, commands,
// flags, JSON output, the HTTP API, metrics, mixed-version clusters, stored data, backups and
// archives. The tests build each release from the git history.
//
// TestLatestRelease runs in CI, and TestRelease_OlderReleases belongs to the release tier. Adding a
// commit to proctest.Releases moves the previous release from the first test to the second.
//
// Run the tests from the repository root:
//
//	go test -C test ./compat
package compat
