// Package jobsource interprets the source of a job, which is the stored name of the job file or job
// set that owns the job. A source is one of these:
//
//   - the name of a job set, or the name field of a job file
//   - the absolute path of a job file without a name
//   - the result of [Anonymous], for a pod's job file that has neither
//
// If belfry job import has read the file from disk, the source ends with the file's [Origin].
package jobsource

import (
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"slices"
	"strings"
)

const anonymousPrefix = "unnamed job file "

// Anonymous returns the source for a job file that can be identified only by its job IDs.
func Anonymous(ids []string) string {
	sum := sha256.Sum256([]byte(strings.Join(slices.Sorted(slices.Values(ids)), "\n")))
	return anonymousPrefix + hex.EncodeToString(sum[:6])
}

// IsOwner reports whether a source identifies a file or set. An anonymous source does not, because
// it changes whenever a job is added to the file.
func IsOwner(source string) bool { return source != "" && !strings.HasPrefix(source, anonymousPrefix) }

// absolutePath matches the paths of every operating system, because all clients share one store.
var absolutePath = regexp.MustCompile(`^(/|[A-Za-z]:\\|\\\\)`)

// IsName reports whether a source is a name that its author chose.
func IsName(source string) bool { return IsOwner(source) && !absolutePath.MatchString(source) }

// An Origin records where a job file was imported from. It is stored with each of the file's jobs.
type Origin struct {
	Location string // the file's path, in its Git repository if it has one; empty for a pipe

	// DirectoryID is shared by the files that were imported as one directory. The location alone would
	// not identify a directory, because unrelated directories can be mounted at the same path.
	DirectoryID string
}

// String returns the stored form of the origin.
func (o Origin) String() string {
	if o.Location == "" {
		return ""
	}
	return o.Location + "#" + o.DirectoryID
}

// ParseOrigin reverses [Origin.String].
func ParseOrigin(text string) (o Origin) {
	o.Location, o.DirectoryID, _ = strings.CutLast(text, "#")
	return o
}

const originPrefix = " (imported from "

// Join returns the source of a file with the given origin, which may be empty.
func Join(file, origin string) string {
	if origin == "" {
		return file
	}
	return file + originPrefix + origin + ")"
}

// Split reverses [Join].
func Split(source string) (file, origin string) {
	file, origin, _ = strings.Cut(source, originPrefix)
	if origin, ok := strings.CutSuffix(origin, ")"); ok {
		return file, origin
	}
	return source, ""
}

// File returns a source without its origin.
func File(source string) string {
	file, _ := Split(source)
	return file
}

// InDirectory reports whether a source's file was imported as part of a directory.
func InDirectory(source string) bool {
	_, origin := Split(source)
	return ParseOrigin(origin).DirectoryID != ""
}

// Matches reports whether a stored source is the given one. A source without an origin matches
// every origin.
func Matches(stored, source string) bool { return stored == source || File(stored) == source }

// Update returns the source that a job has after a put. A put that does not know where its file is, such
// as a pod's, keeps the stored origin.
func Update(stored, source string) string {
	if Matches(stored, source) {
		return stored
	}
	return source
}
