// Package health decides what is wrong with a cluster, and how severe it is.
package health
