// Package importer converts crontabs, Kubernetes CronJobs and systemd timers to a job file.
//
// The importer drops nothing silently. It leaves out an entry whose job would run when the original
// would not, or would run another command. Comments in the job file describe each such entry, and each
// remaining difference in behavior.
package importer

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/core"
)

// ErrZone is returned if a schedule uses its machine's local time and neither the file nor
// [Options.Zone] specifies the time zone.
var ErrZone = errors.New("the schedules are in local time, but the file does not specify a time zone")

// MaxLength is the maximum size of an input file in bytes.
const MaxLength = 16 << 20

// Options supply settings that the input files do not specify.
type Options struct {
	Zone   string // default time zone; if "", a schedule without a zone causes [ErrZone]
	Queue  string // queue for all jobs; "" means the default queue
	Prefix string // start of every job ID
}

// A Result holds the conversion of one file, or of several related files.
type Result struct {
	Entries []Entry
	Differs []string // differences in behavior that apply to all jobs
}

// An Entry is one schedule from the input and the result of converting it.
type Entry struct {
	From    string   // location in the input, such as "line 5" or "backup.timer"
	Text    string   // excerpt of the original definition
	Job     core.Job // the converted job; valid only if Lost is empty
	Paused  string   // reason for importing the job paused; "" if it is not paused
	Differs []string // differences in behavior, with remedies
	Lost    string   // why the entry could not be converted, with a remedy; "" on success

	service string // the systemd service that the job replaces
}

// remark records a difference in behavior, unless the entry already has the same remark.
func (e *Entry) remark(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(e.Differs, text) {
		e.Differs = append(e.Differs, text)
	}
}

// leaveOut marks the entry as not converted. It keeps the first reason.
func (e *Entry) leaveOut(format string, args ...any) {
	if e.Lost == "" {
		e.Lost = fmt.Sprintf(format, args...)
	}
}

var (
	// relativePath matches a relative program such as bin/clean, the arguments ".", "./x" and "../x", and "cd x".
	relativePath = regexp.MustCompile(`^[\w.-]+/|(?:^|[\s=>])\.\.?/|\w\s+\.\.?(?:\s|$)|(?:^|[\s;&|(])cd\s+\w`)
	// setsDir matches a change to a directory that does not depend on the current one.
	setsDir = regexp.MustCompile(`(?:^|[\s;&|("'])(?:(?:cd|pushd|-C|--chdir|--directory)[\s=]+["']?[/~$]|cd\s*[;&])`)
)

// requireDir leaves the entry out if dir is empty and the command line evidently depends on its
// working directory, because the command would act on the pod's directory instead.
func (e *Entry) requireDir(dir, line, remedy string) {
	if change := setsDir.FindStringIndex(line); change != nil {
		line = line[:change[0]]
	}
	if dir == "" && relativePath.MatchString(line) {
		e.leaveOut("the command has a relative path, but the input does not specify its working directory; %s", remedy)
	}
}

// setCommand makes the job use the exec handler with payload p.
func (e *Entry) setCommand(p handlers.ExecPayload) {
	if len(p.Env) == 0 {
		p.Env = nil
	}
	e.Job.Handler, e.Job.Payload = handlers.NameExec, core.JSON(p)
}

// finalize assigns the queue and a unique ID to each job. It marks jobs that fail validation as not
// converted, and adds the remarks that need the IDs.
func (r *Result) finalize(opts Options) {
	taken := make(map[string]int) // the highest suffix tried for each id
	for i := range r.Entries {
		e := &r.Entries[i]
		if e.Lost != "" {
			continue
		}
		e.Job.ID = opts.Prefix + e.Job.ID
		e.Job.Queue = opts.Queue
		if err := errors.Join(e.Job.Validate(), handlers.Check(&e.Job)); err != nil {
			e.Lost = strings.ReplaceAll(err.Error(), "\n", "; ")
			continue
		}
		id := e.Job.ID
		for taken[e.Job.ID] > 0 {
			taken[id]++
			e.Job.ID = fmt.Sprintf("%s-%d", id, taken[id])
		}
		taken[e.Job.ID] = 1
		if e.Job.ID != id {
			e.remark("the jobs named %s are numbered in input order, so converting a changed input can give one job another's history and pause; "+
				"give each job a lasting ID, and maintain the job file from now on", id)
		}
	}
	r.remarkOnExecAllow()
}

// Count returns the number of entries that were converted to jobs and the number that were not.
func (r *Result) Count() (jobs, lost int) {
	for i := range r.Entries {
		if r.Entries[i].Lost != "" {
			lost++
		}
	}
	return len(r.Entries) - lost, lost
}

const intervalRemark = "the interval was measured from the previous run, but belfry aligns intervals to the Unix epoch so that all pods agree"

const misfireRemark = "cron dropped runs that it missed during downtime, but belfry runs the latest missed fire time afterwards; " +
	"set misfire: {mode: skip} to drop it"

// placementRemark returns a remark that explains which pods will run the jobs.
func (o Options) placementRemark() string {
	if o.Queue != "" {
		return "the jobs run only on pods that serve the queue, as the pod's user; start such a pod with belfry pod --queues " + o.Queue
	}
	return "the jobs can run on any pod, as the pod's user, so every pod needs their programs and files; " +
		"use --queue NAME to restrict them to the pods that serve that queue"
}
