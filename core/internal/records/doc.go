// Package records defines the small records that clients, pods and migrations share: locks, job
// sets, holds and cordons.
package records
