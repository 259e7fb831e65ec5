// Package semaphore grants the slots of a concurrency group, with a pure function over the group's
// record.
package semaphore
