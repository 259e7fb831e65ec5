// Package pod finds due jobs, claims them and runs their handlers.
package pod
