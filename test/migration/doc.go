// Package migration tests migrations between stores while jobs run. A ledger records what the handlers
// of both fleets executed, and the checks use only that ledger.
//
// TestRelease_Directions uses real servers. TestSimulation needs the belfrysim build tag. It runs in
// simulated time, kills and freezes the migrator at random writes, freezes pods, and loses or delays
// requests and responses:
//
//	go test -C test -tags belfrysim ./migration -run 'TestSimulation$' -seeds=100
package migration
