// Package jobdef validates, encodes and evaluates a job's definition.
package jobdef
