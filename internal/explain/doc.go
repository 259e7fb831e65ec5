// Package explain describes jobs, runs, schedules, times and job output in the words that the command
// line, the dashboard and notifications share.
package explain
