// Package fleet keeps a pod's session alive, and tracks which other pods are alive.
package fleet
