package podcmd

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
)

// Problems with which a pod keeps running. Only these texts are published, because the errors behind
// them can quote a file that other users of the store must not read.
const (
	problemJobsFile = "cannot load the jobs file; the previous jobs stay in effect"
	problemImport   = "cannot import the jobs file; the stored jobs stay in effect"
	problemNotify   = "cannot load --notify-file; this pod sends no notifications until it is restarted"
	problemHTTP     = "cannot load an HTTP token or certificate file; this pod serves no HTTP until it is restarted"
)

// A problemList holds a pod's current problems with their causes. It is safe for concurrent use.
type problemList struct {
	mu     sync.Mutex
	causes map[string]error
}

// set records the cause of a problem, or removes the problem if cause is nil.
func (l *problemList) set(problem string, cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if cause == nil {
		delete(l.causes, problem)
		return
	}
	if l.causes == nil {
		l.causes = map[string]error{}
	}
	l.causes[problem] = cause
}

func (l *problemList) texts() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.causes))
}

func (l *problemList) cause(problem string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.causes[problem]
}

// err joins the causes. It returns nil if there is no problem.
func (l *problemList) err() error {
	var err error
	for _, problem := range l.texts() {
		err = errors.Join(err, l.cause(problem))
	}
	return err
}

func (l *problemList) log(log *slog.Logger) {
	for _, problem := range l.texts() {
		log.Error(problem, slog.Any("error", l.cause(problem))) //nolint:sloglint // each problem is one of the constants above
	}
}
