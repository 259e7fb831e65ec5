// Package admission decides whether a due attempt starts on a pod, so that a broken pod, a hung
// handler or a run that crashes its pod does little harm to other work. It performs no I/O.
// DESIGN.md has the rules.
package admission
