// Package meta describes the store's metadata record and the seals, which together show the store
// that owns each record during a migration.
package meta
