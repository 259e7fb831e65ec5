package core

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/internal/base/cliptext"
)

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

// archiveFormat is the highest format of archives that this version reads.
const archiveFormat = 2

// maxArchiveText limits each text of an ArchiveStatus, because a heartbeat is small.
const maxArchiveText = 320

// ReportArchive makes the pod publish the result of status with each heartbeat, as [Pod.Archive]. The
// function must not block. The Writer of package archive calls ReportArchive when it starts.
func (s *Scheduler) ReportArchive(status func() ArchiveStatus) {
	s.archiveStatus.Store(&status)
}

// ChangeArchive calls change, which changes the archive at location, if ctx has the access of an
// administrator. It then adds an entry to the audit log, in which did is a verb such as "forgot".
func (s *Scheduler) ChangeArchive(ctx context.Context, location, did string, change func() error) error {
	if err := requireAdmin(ctx); err != nil {
		return err
	}
	if err := change(); err != nil {
		return err
	}
	return s.auditOther(ctx, AuditBackend, "archive", did, location)
}

// describeArchive returns the archive's status for a heartbeat, or nil if the pod has no archive.
func (s *Scheduler) describeArchive() *fleet.Archive {
	report := s.archiveStatus.Load()
	if report == nil {
		return nil
	}
	status := (*report)()
	return &fleet.Archive{
		Location:    cliptext.Head(status.Location, maxArchiveText),
		Writer:      cliptext.Head(status.Writer, maxArchiveText),
		Error:       cliptext.Head(status.Error, maxArchiveText),
		Untested:    status.Untested,
		Since:       clock.FromTime(status.Since),
		ExpiryError: cliptext.Head(status.ExpiryError, maxArchiveText),
		LastDrop:    clock.FromTime(status.LastDrop),
	}
}

func publicArchiveStatus(a *fleet.Archive) *ArchiveStatus {
	if a == nil {
		return nil
	}
	return &ArchiveStatus{
		Location:    a.Location,
		Writer:      a.Writer,
		Error:       a.Error,
		Untested:    a.Untested,
		Since:       a.Since.Time(),
		ExpiryError: a.ExpiryError,
		LastDrop:    a.LastDrop.Time(),
	}
}
