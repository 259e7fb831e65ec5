// Package taskindex counts and finds tasks by queue and state, at a cost that does not grow with their
// number (R43).
package taskindex
