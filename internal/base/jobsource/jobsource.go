// Package jobsource interprets the source of a job, which is the stored name of the job file or job
// set that owns the job. A source is one of these:
//
//   - the name of a job set, or the name field of a job file
//   - the absolute path of a job file without a name
//   - the result of [Anonymous], for a pod's job file that has neither
//
// The source of a file that was imported as part of a directory ends with that directory's tag.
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
func Anonymous(ids []string) string { return anonymousPrefix + digest(ids) }

func digest(texts []string) string {
	sum := sha256.Sum256([]byte(strings.Join(slices.Sorted(slices.Values(texts)), "\n")))
	return hex.EncodeToString(sum[:6])
}

// IsOwner reports whether a source identifies a file or set. An anonymous source does not, because
// it changes whenever a job is added to the file.
func IsOwner(source string) bool { return source != "" && !strings.HasPrefix(source, anonymousPrefix) }

// absolutePath matches the paths of every operating system, because all clients share one store.
var absolutePath = regexp.MustCompile(`^(/|[A-Za-z]:\\|\\\\)`)

// IsName reports whether a source is a name that its author chose.
func IsName(source string) bool { return IsOwner(source) && !absolutePath.MatchString(source) }

// A Directory identifies a directory of job files. Its place alone would not suffice, because that can
// be equal for unrelated repositories.
type Directory struct {
	Place string // the path within its Git repository, or else the absolute path
	ID    string
}

// NewDirectory returns the identity for the first import of a directory with the given files.
func NewDirectory(place string, files []string) Directory {
	return Directory{Place: place, ID: digest(files)}
}

// Join returns the source of a file in a directory. It returns file if dir is zero.
func Join(file string, dir Directory) string {
	if dir == (Directory{}) {
		return file
	}
	return file + " (directory " + dir.Place + "/, " + dir.ID + ")"
}

var tagged = regexp.MustCompile(`(?s)^(.*) \(directory (.*)/, ([0-9a-f]{12})\)$`)

// Split reverses [Join].
func Split(source string) (file string, dir Directory) {
	if !strings.HasSuffix(source, ")") { // spares most jobs the regular expression
		return source, Directory{}
	}
	parts := tagged.FindStringSubmatch(source)
	if parts == nil {
		return source, Directory{}
	}
	return parts[1], Directory{Place: parts[2], ID: parts[3]}
}

// Same reports whether two sources are the same file or set, with or without a directory's tag.
func Same(a, b string) bool {
	a, _ = Split(a)
	b, _ = Split(b)
	return a == b
}
