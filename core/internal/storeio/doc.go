// Package storeio reads and writes a store, and handles paging, lost replies, conflicts and the
// migration check.
package storeio
