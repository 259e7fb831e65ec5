package admintype

import "time"

// An ArchiveStatus reports whether a pod can use its archive. Package archive provides it.
type ArchiveStatus struct {
	Location    string    `json:"location"`
	Writer      string    `json:"writer"`                 // identifies the writing process, across its sessions
	Error       string    `json:"error,omitempty"`        // why uploads fail; empty if they work
	Untested    bool      `json:"untested,omitzero"`      // no upload has ended yet, so an empty Error proves nothing
	Since       time.Time `json:"since,omitzero"`         // when uploads began to fail
	ExpiryError string    `json:"expiry_error,omitempty"` // why the archive does not keep its limits
	LastDrop    time.Time `json:"last_drop,omitzero"`     // when the pod last dropped output or an outcome
}

// An Ejection says that a pod leaves the attempts of a handler in a queue to the other pods, because its
// own keep failing. The pod takes an occasional trial, and the ejection ends when one succeeds.
type Ejection struct {
	Queue   string    `json:"queue"`
	Handler string    `json:"handler"`
	Since   time.Time `json:"since"`
}
