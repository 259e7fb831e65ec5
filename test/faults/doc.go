// Package faults injects failures into real pods and backends and checks that the guarantees hold.
// The method and the results are described in README.md.
//
// The release tier runs every fault. "make faults" runs them with less parallelism, and updates the
// tables in that document.
package faults
