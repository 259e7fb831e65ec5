// Package schedule parses schedules and computes their fire times.
package schedule
