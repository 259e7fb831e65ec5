// Package faults injects failures into real pods and backends and checks that the guarantees hold.
// The method and the results are described in docs/internals/fault-tests.md.
//
// Run these commands from the repository root. The first runs a short list of faults. The second
// runs all faults and updates the tables in that document.
//
//	go test -C test ./faults -run TestRelease_Faults
//	make faults
package faults
