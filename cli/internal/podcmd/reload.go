package podcmd

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/jobsync"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// reloadInterval is how often --reload polls the job file. Polling follows the symbolic links of a
// Kubernetes ConfigMap volume, and works on file systems that have no change notifications.
const reloadInterval = time.Second

// A fileVersion identifies the contents of a file without reading them.
type fileVersion struct {
	target string      // the path after resolving symbolic links
	info   os.FileInfo // nil if the file is missing
}

func versionOf(path string) fileVersion {
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return fileVersion{}
	}
	info, err := os.Stat(target)
	if err != nil {
		return fileVersion{}
	}
	return fileVersion{target, info}
}

// sameFile reports whether both versions belong to one file, which may have been written in place.
func (v fileVersion) sameFile(other fileVersion) bool {
	return v.target == other.target && os.SameFile(v.info, other.info)
}

func (v fileVersion) equal(other fileVersion) bool {
	if v.info == nil || other.info == nil {
		return v.info == nil && other.info == nil
	}
	return v.sameFile(other) && v.info.Size() == other.info.Size() && v.info.ModTime().Equal(other.info.ModTime()) && v.info.Mode() == other.info.Mode()
}

// A fileWatcher detects changes of the job file.
type fileWatcher struct {
	env    *cmdutil.Env
	path   string
	loaded fileVersion // the version that was read last, whether or not it was valid
}

// newFileWatcher must be called before the file is first read, so that no change is missed.
func newFileWatcher(env *cmdutil.Env, path string) (*fileWatcher, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, cmdutil.Usagef("--reload: %s is not a regular file; use a regular file, or remove --reload", path)
	}
	return &fileWatcher{env: env, path: path, loaded: versionOf(path)}, nil
}

// reloadOnChange imports each new version of the job file that stays unchanged for one polling
// interval. It returns when ctx ends, or at once without --reload.
func (plan *podPlan) reloadOnChange(ctx context.Context, s *core.Scheduler) {
	w, log := plan.watcher, plan.options.Logger
	if w == nil {
		return
	}
	for previous := w.loaded; ctxtime.Sleep(ctx, reloadInterval); {
		version := versionOf(w.path)
		settled := version.equal(previous)
		if previous = version; !settled || version.equal(w.loaded) {
			continue
		}
		file, err := plan.readAgain()
		if !versionOf(w.path).equal(version) {
			continue // the file changed during the read
		}
		plan.problems.set(problemJobsFile, err)
		if err != nil {
			w.loaded = version
			log.Error("cannot reload the jobs file; the previous jobs stay in effect", slog.String("path", w.path), slog.Any("error", err))
			continue
		}
		if err := plan.ensureSet(ctx, s, file); err != nil {
			log.Warn("cannot import the reloaded jobs file; retrying", slog.String("path", w.path), slog.Any("error", err))
			continue
		}
		inPlace := version.sameFile(w.loaded)
		w.loaded = version
		log.Info("reloading the jobs file", slog.String("path", w.path))
		o := plan.syncOptions(file)
		o.KeepRemoved = o.KeepRemoved || inPlace // the first half of a file can be valid YAML
		if err := plan.sync(ctx, s, file, o); err != nil && ctx.Err() == nil {
			log.Error("cannot import the reloaded jobs file; the pod retries if the backend failed", slog.String("path", w.path), slog.Any("error", err))
		}
	}
}

// readAgain reads the job file and checks that it can replace the pod's first valid file.
func (plan *podPlan) readAgain() (*jobsync.File, error) {
	file, err := plan.readJobs(plan.watcher.env, plan.watcher.path)
	switch {
	case err != nil:
		return nil, err
	case plan.set != "" && file.Name != plan.file.Name:
		return nil, fmt.Errorf("the file's name changed from %q to %q; restore the name, or restart the pod", plan.file.Name, file.Name)
	}
	return file, nil
}
