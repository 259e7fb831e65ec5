// Package clusterwatch reads a cluster's state repeatedly at a bounded cost, for the dashboard and the metrics.
package clusterwatch
