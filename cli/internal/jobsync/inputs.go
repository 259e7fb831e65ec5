package jobsync

import (
	"errors"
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
	location  string     // see [locate]
	directory *directory // nil if the file itself was named
}

// A directory is a directory of job files that the command line names.
type directory struct {
	path     string // absolute, with a final separator
	location string // see [locate]
}

// contains reports whether a stored source was last imported from a file below d.
func (d *directory) contains(r *Removal) bool {
	return strings.HasPrefix(r.origin.Location, d.location) || strings.HasPrefix(r.file, d.path)
}

// inputsOf returns the job files that the arguments name, and the errors of the other arguments. It
// lists a file once, as a part of the outermost directory that contains it.
func inputsOf(args []string) (inputs []input, _ error) {
	var errs []error
	index := map[string]int{}
	for _, arg := range args {
		found, err := expand(arg)
		errs = append(errs, err)
		for _, in := range found {
			path, _ := filepath.Abs(in.path) // expand has reported any error
			switch i, listed := index[path]; {
			case !listed:
				index[path] = len(inputs)
				inputs = append(inputs, in)
			case inputs[i].directory == nil, in.directory != nil && len(in.directory.path) < len(inputs[i].directory.path):
				inputs[i] = in
			}
		}
	}
	return inputs, errors.Join(errs...)
}

// expand returns the job files that one argument names.
func expand(arg string) ([]input, error) {
	path, err := filepath.Abs(arg)
	switch {
	case err != nil:
		return nil, cmdutil.Usagef("cannot read the jobs: %w", err)
	case isPipe(arg):
		return []input{{path: arg}}, nil
	case !isDirectory(arg):
		return []input{{path: arg, location: locate(filepath.Dir(path)) + portable(filepath.Base(path))}}, nil
	}
	return filesIn(arg, &directory{path: path + string(filepath.Separator), location: locate(path)})
}

// filesIn returns the job files below d, which the command line names as arg.
func filesIn(arg string, d *directory) ([]input, error) {
	var inputs []input
	err := fs.WalkDir(os.DirFS(arg), ".", func(path string, entry fs.DirEntry, err error) error {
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
			inputs = append(inputs, input{path: filepath.Join(arg, path), location: d.location + portable(path), directory: d})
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

// isPipe reports whether path is standard input or a pipe such as /dev/fd/63. Such a path does not
// identify its content.
func isPipe(path string) bool {
	info, err := os.Stat(path)
	return path == "-" || path == "/dev/stdin" || err == nil && !info.Mode().IsRegular() && !info.IsDir()
}

func isJobFile(path string) bool {
	return slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(path)))
}
