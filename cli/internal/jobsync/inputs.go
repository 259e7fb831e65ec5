package jobsync

import (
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
}

// inputsOf returns the job files that an argument names.
func inputsOf(arg string) ([]input, error) {
	if info, err := os.Stat(arg); arg == "-" || err != nil || !info.IsDir() {
		return []input{{path: arg}}, nil //nolint:nilerr // opening the file reports the error
	}
	directory, err := filepath.Abs(arg)
	if err != nil {
		return nil, cmdutil.Usagef("cannot read the jobs: %w", err)
	}
	var inputs []input
	err = fs.WalkDir(os.DirFS(arg), ".", func(path string, entry fs.DirEntry, err error) error {
		hidden := path != "." && strings.HasPrefix(filepath.Base(path), ".")
		switch {
		case err != nil:
			return err
		case hidden && entry.IsDir():
			return fs.SkipDir
		case !hidden && !entry.IsDir() && isJobFile(path):
			inputs = append(inputs, input{path: filepath.Join(arg, path), directory: directory})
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

func isJobFile(path string) bool {
	return slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(path)))
}
