// Package step decides what happens to a job next, with one pure function over the job's stored
// state.
package step
