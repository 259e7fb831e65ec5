// Package scale measures belfry with a very large number of jobs. Run it with "make bench-scale".
// docs/operations/capacity.md describes the method.
package scale
