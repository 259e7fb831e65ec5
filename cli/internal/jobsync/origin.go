package jobsync

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/internal/base/jobsource"
)

// An origin records where a job file was imported from. It is stored with each of the file's jobs.
type origin struct {
	location string // see [locate]; empty for a pipe

	// directoryID is shared by the files that were imported as one directory. The location alone would
	// not identify a directory, because unrelated directories can be mounted at the same path.
	directoryID string
}

func (o origin) String() string {
	if o.location == "" {
		return ""
	}
	return o.location + "#" + o.directoryID
}

// parseSource splits a stored source into the file's name or path and its origin.
func parseSource(source string) (file string, o origin) {
	file, text := jobsource.Split(source)
	o.location, o.directoryID, _ = strings.CutLast(text, "#")
	return file, o
}

// repositoryEnd follows the repository in a location.
const repositoryEnd = "//"

// otherRepositories reports whether two locations are known to be in different Git repositories.
func otherRepositories(a, b string) bool {
	a, _, inA := strings.Cut(a, repositoryEnd)
	b, _, inB := strings.Cut(b, repositoryEnd)
	return inA && inB && a != b
}

// locate returns the location of a directory, given its absolute path. In a Git repository, that is
// the repository and the path within it, as in "acme/shop//jobs/", which is the same in every
// checkout. Elsewhere it is the absolute path. The result ends with a slash.
func locate(directory string) string {
	for root := directory; root != filepath.Dir(root); root = filepath.Dir(root) {
		if config, ok := gitConfig(root); ok {
			return portable(cmp.Or(remoteName(config), root) + "/" + strings.TrimPrefix(directory, root) + "/")
		}
	}
	return strings.TrimSuffix(portable(directory), "/") + "/"
}

func portable(path string) string { return strings.ToValidUTF8(filepath.ToSlash(path), "") }

// gitConfig returns the configuration of the repository whose working tree starts at root. It reads
// the files itself, because Git may not be installed. A submodule counts as part of its parent.
func gitConfig(root string) (config string, ok bool) {
	gitDir := filepath.Join(root, ".git")
	if !isDirectory(gitDir) {
		link, _ := os.ReadFile(gitDir) // a linked working tree has "gitdir: REPOSITORY/worktrees/NAME"
		worktrees := filepath.Dir(strings.TrimSpace(strings.TrimPrefix(string(link), "gitdir:")))
		if filepath.Base(worktrees) != "worktrees" {
			return "", false
		}
		if gitDir = filepath.Dir(worktrees); !filepath.IsAbs(gitDir) {
			gitDir = filepath.Join(root, gitDir)
		}
	}
	text, _ := os.ReadFile(filepath.Join(gitDir, "config")) // without it, the repository has no remote
	return string(text), true
}

var remoteURL = regexp.MustCompile(`(?m)^\s*\[remote "(.*)"\][^\[]*?^\s*url\s*=\s*"?([^\s"?#]+)`)

// remoteName returns the last two elements of the URL of the remote "origin", or else of the first
// remote. They are the same for HTTPS and SSH, and contain no credentials.
func remoteName(config string) string {
	var url string
	for _, remote := range remoteURL.FindAllStringSubmatch(config, -1) {
		if url == "" || remote[1] == "origin" {
			url = remote[2]
		}
	}
	url = strings.ToLower(url[strings.LastIndex(url, "@")+1:])
	elements := strings.FieldsFunc(url, func(r rune) bool { return strings.ContainsRune(`/:\`, r) })
	elements = slices.DeleteFunc(elements, func(e string) bool { return e == "_git" || e == ".git" }) // Azure has _git for HTTPS only
	return strings.TrimSuffix(strings.Join(elements[max(0, len(elements)-2):], "/"), ".git")
}
