// Package compat tests the promises of docs/operations/compatibility.md.
//
// TestRelease_Stored checks that the current version opens the stores, backups and archives of every
// release, and runs the work in them. It reads files that each release has written, which are in
// testdata/VERSION. TestRecord writes these files for the latest release, if it gets the flag -record.
//
// The latest release is the baseline. TestRelease_Baseline builds it from the git history. It checks
// that the Go names, commands, flags, JSON fields, routes and metrics that the baseline documents still
// exist, and that a rolling upgrade from it works on each backend. breaks_test.go lists the deliberate
// exceptions.
//
// Run the tests from the repository root:
//
//	go test -C test ./compat -skip '^TestRelease_'
package compat
