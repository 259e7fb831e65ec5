package jobsync

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
)

// An input is a job file that the command line names, directly or through its directory.
type input struct {
	path      string
	directory string // the absolute path of the directory that was named, or ""
	place     string // see [placeOf]
}

// inputsOf returns the job files that an argument names.
func inputsOf(arg string) ([]input, error) {
	if arg == "-" || !isDirectory(arg) {
		return []input{{path: arg}}, nil
	}
	directory, err := filepath.Abs(arg)
	if err != nil {
		return nil, cmdutil.Usagef("cannot read the jobs: %w", err)
	}
	var inputs []input
	place := placeOf(directory)
	err = fs.WalkDir(os.DirFS(arg), ".", func(path string, entry fs.DirEntry, err error) error {
		hidden := path != "." && strings.HasPrefix(filepath.Base(path), ".")
		switch {
		case err != nil:
			return err
		case hidden && entry.IsDir():
			return fs.SkipDir
		case hidden, entry.IsDir():
		case entry.Type() == fs.ModeSymlink && isDirectory(filepath.Join(arg, path)): // skipping it would prune its jobs
			return fmt.Errorf("%s is a symbolic link to a directory; replace it with the directory, or with links to its files", path)
		case isJobFile(path):
			inputs = append(inputs, input{path: filepath.Join(arg, path), directory: directory, place: place})
		}
		return nil
	})
	switch {
	case err != nil:
		return nil, cmdutil.Usagef("cannot read the jobs in %s: %w", arg, err)
	case len(inputs) == 0:
		return nil, cmdutil.Usagef(`the directory %s has no .yaml, .yml or .json file; to prune its last file, keep that file with "jobs: []"`, arg)
	}
	return inputs, nil
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// placeOf returns the path of a directory within its Git repository, which is the same in every
// checkout. Outside a repository, it returns the absolute path. A long result keeps only its end.
func placeOf(directory string) string {
	place := directory
	for root := directory; root != filepath.Dir(root); root = filepath.Dir(root) {
		if _, err := os.Stat(filepath.Join(root, ".git")); err == nil {
			place = "." + strings.TrimPrefix(directory, root)
			break
		}
	}
	return strings.ToValidUTF8(filepath.ToSlash(place[max(0, len(place)-maxSource):]), "")
}

func isJobFile(path string) bool {
	return slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(path)))
}
