// Package tasks tests tasks, rate limits and Sync together on real Redis, etcd and Raft.
package tasks
