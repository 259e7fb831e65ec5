package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"

	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/belfry-io/belfry/core"
)

// A member cannot know whether the others still have the data, so no remedy deletes a directory.
const (
	remedyReplace = "keep the data directory, because it may hold the only copy of the data. " +
		"If the other members have a leader, move the directory aside and restart the pod, which then joins as a new member. " +
		"If no other member is left, restore a backup, or run \"belfry raft recover NEW_DIR --addr HOST:PORT --snapshot FILE\". " +
		"FILE is a saved snapshot, or the newest " + snapshotsName + "/*/state.bin if the old directory has one. Either way, later writes are lost"

	remedyDiskFull = "the data in the directory is intact, so delete nothing from it. " +
		"The directory needs room for four times its size: free up other space, enlarge the volume or move the directory, and restart the pod. " +
		"Then delete tasks if the store is full, and lower memory_quota if it is set"
)

// diskError wraps err in [core.ErrRefused] and adds the file name and a remedy.
func diskError(file string, err error) error {
	return fmt.Errorf("%w: %s: %w; %s", core.ErrRefused, file, err, remedy(err))
}

func remedy(err error) string {
	switch {
	case errors.Is(err, ErrInUse), errors.Is(err, bolterrors.ErrTimeout):
		return "stop that process, or give this pod its own directory"
	case errors.Is(err, core.ErrFormat):
		return "run the newer version of belfry that wrote the directory"
	case isDiskFull(err):
		return remedyDiskFull
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		return "give this user read and write access to the directory and its contents"
	case errors.Is(err, errMemberCorrupt), errors.Is(err, errMemberMissing), errors.Is(err, errDBMissing), errors.Is(err, errDBCorrupt),
		errors.Is(err, errChecksum), errors.Is(err, errNoUsableSnapshot):
		return remedyReplace
	}
	return "repair the disk and restart. If it cannot be repaired, " + remedyReplace
}

// isDiskFull also compares the text, because bbolt and hashicorp/raft do not wrap every error.
func isDiskFull(err error) bool {
	matches := func(errno syscall.Errno) bool {
		return errors.Is(err, errno) || strings.Contains(err.Error(), errno.Error())
	}
	return matches(syscall.ENOSPC) || matches(syscall.EDQUOT)
}
