package jobdef

import (
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/secretref"
)

// Package secretref explains the payloads of the built-in handlers that older releases have stored.
// Every decoder upgrades them, so handlers, exports and edits see only the current form. That is safe
// only because no such payload is accepted as input any more.

// mayUseSecrets cheaply rules out most payloads for package secretref.
func (j *Job) mayUseSecrets() bool {
	return secretref.Applies(j.HandlerName()) && j.content().MayHaveField("secrets", "literal_")
}

// CheckSecrets returns an error if the payload of a built-in handler does not state where its secrets go.
func (j *Job) CheckSecrets() error {
	if !j.mayUseSecrets() {
		return nil
	}
	if p := secretref.Check(j.HandlerName(), j.content().Data); p != nil {
		return &storetype.FieldError{Field: "payload." + p.Field, Problem: p.Problem, Remedy: p.Remedy}
	}
	return nil
}

// UpgradePayload converts the payload of a job that was read from the store to the current form. It
// reports whether the payload has changed.
func (j *Job) UpgradePayload() bool {
	if !j.mayUseSecrets() {
		return false
	}
	data, changed := secretref.Upgrade(j.HandlerName(), j.content().Data)
	if changed {
		j.content().Data = data
	}
	return changed
}

// upgrade upgrades the payload of a spec that has just been decoded, and remembers the stored one.
func (s *Spec) upgrade() {
	if stored := *s.content(); s.UpgradePayload() {
		s.content().Stored = new(stored)
	}
}

// AsStored returns the spec with the payload that the store holds, which pods of version 0.6.0 can run too.
func (s *Spec) AsStored() *Spec {
	if s.content().Stored == nil {
		return s
	}
	stored := *s
	*stored.content() = *s.content().Stored
	return &stored
}
