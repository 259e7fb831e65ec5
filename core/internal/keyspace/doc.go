// Package keyspace names the keys, stripes and index queues under which the engine's records are
// stored.
package keyspace
