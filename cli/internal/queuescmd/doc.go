// Package queuescmd implements "belfry queues".
package queuescmd
