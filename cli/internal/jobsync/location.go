package jobsync

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// repositoryEnd follows the repository in a location.
const repositoryEnd = "//"

// isOtherFile reports whether a location is known to belong to another file than f. It does if it is in
// another Git repository, or if f's checkout still has a file there.
func (f *stream) isOtherFile(location string) bool {
	repository, path, inGit := strings.Cut(f.origin.Location, repositoryEnd)
	otherRepository, otherPath, otherInGit := strings.Cut(location, repositoryEnd)
	if !inGit || !otherInGit || location == f.origin.Location {
		return false
	}
	_, err := os.Stat(strings.TrimSuffix(portable(f.path), path) + otherPath)
	return repository != otherRepository || err == nil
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
	text, _ := os.ReadFile(filepath.Join(gitDir, "config"))
	return string(text), true
}

var remoteURL = regexp.MustCompile(`(?m)^\s*\[remote "(.*)"\][^\[]*?\n\s*url\s*=\s*"?([^\s"?#]+)`)

// remotePrefix matches what differs between a repository's HTTPS and SSH addresses: the scheme, the
// credentials, the host and port, and the first element that Bitbucket and Azure add.
var remotePrefix = regexp.MustCompile(`^(?:\w+://(?:.*@)?[^/]*/|[^/]*:)(?:scm/|v3/)?`)

// remoteName returns the path in the URL of the remote "origin", or else of the first remote.
func remoteName(config string) string {
	var url string
	for _, remote := range remoteURL.FindAllStringSubmatch(config, -1) {
		if url == "" || remote[1] == "origin" {
			url = remote[2]
		}
	}
	elements := strings.FieldsFunc(remotePrefix.ReplaceAllString(strings.ToLower(url), ""), func(r rune) bool { return r == '/' || r == '\\' })
	elements = slices.DeleteFunc(elements, func(e string) bool { return e == "_git" || e == ".git" }) // Azure has _git for HTTPS only
	return strings.TrimSuffix(strings.Join(elements, "/"), ".git")
}
