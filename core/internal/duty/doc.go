// Package duty repeats background work on the pods that a rule selects.
package duty
