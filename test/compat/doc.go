// Package compat tests the promises of docs/operations/compatibility.md. The tests build the releases
// from the git history.
//
// The latest release is the baseline. TestRelease_Baseline checks that the Go names, commands, flags, JSON
// fields, routes and metrics that it documents still exist, and that a rolling upgrade from it works
// on each backend. breaks_test.go lists the deliberate exceptions.
//
// TestStoredData checks that the current version opens the stores, backups and archives of the
// baseline. TestRelease_StoredData does the same for all older releases, of which nothing else is
// tested.
//
// Run the tests from the repository root:
//
//	go test -C test ./compat -skip '^TestRelease_'
package compat
