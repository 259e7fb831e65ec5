package core

import (
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/internal/base/textutil"
)

// archiveFormat is the highest format of archives that this version reads.
const archiveFormat = 2

// maxArchiveText limits each text of an ArchiveStatus, because a heartbeat is small.
const maxArchiveText = 320

// describeArchive returns the archive's status for a heartbeat, or nil if the pod has no archive.
func (s *Scheduler) describeArchive() *fleet.Archive {
	report := s.internals.Archive.Load()
	if report == nil {
		return nil
	}
	status := (*report)()
	return &fleet.Archive{
		Location:    textutil.Head(status.Location, maxArchiveText),
		Writer:      textutil.Head(status.Writer, maxArchiveText),
		Error:       textutil.Head(status.Error, maxArchiveText),
		Untested:    status.Untested,
		Since:       clock.FromTime(status.Since),
		ExpiryError: textutil.Head(status.ExpiryError, maxArchiveText),
		LastDrop:    clock.FromTime(status.LastDrop),
	}
}

func publicArchiveStatus(a *fleet.Archive) *admintype.ArchiveStatus {
	if a == nil {
		return nil
	}
	return &admintype.ArchiveStatus{
		Location:    a.Location,
		Writer:      a.Writer,
		Error:       a.Error,
		Untested:    a.Untested,
		Since:       a.Since.Time(),
		ExpiryError: a.ExpiryError,
		LastDrop:    a.LastDrop.Time(),
	}
}
