// Package dispatch decides which waiting task gets a free worker of a pod, and which tasks the pod
// offers to the others. It performs no I/O. DESIGN.md explains the rules.
package dispatch
