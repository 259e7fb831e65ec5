// Package fleet tests large fleets in simulated time. It counts the calls of the Store interface and
// the bytes that they return, so its results do not depend on the machine. To measure other sizes:
//
//	go test -C test -timeout 1h -v ./fleet -run TestRelease_Cost -args -pods 4,40,120,1000
//
// The largest fleet takes about five minutes and up to 12 GB of memory.
package fleet
