// Package scale measures belfry with a very large number of jobs. Run it with "make bench-scale".
// README.md describes the method.
package scale
