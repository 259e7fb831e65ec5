// Package transfer backs up and restores a belfry store, and moves jobs between two stores while
// they keep running. It works with any [core.Store].
//
// docs/operations/backup-and-migration.md describes the procedures, and format.go describes the
// file format.
package transfer
