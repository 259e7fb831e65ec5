package importer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/textfile"
)

// A cronJob holds the fields of a batch/v1 CronJob manifest that the importer uses.
type cronJob struct {
	Metadata struct {
		Name      string      `yaml:"name"`
		Namespace string      `yaml:"namespace"`
		Other     otherFields `yaml:",inline"`
	} `yaml:"metadata"`
	Spec struct {
		Schedule    string `yaml:"schedule"`
		TimeZone    string `yaml:"timeZone"`
		Concurrency string `yaml:"concurrencyPolicy"`
		Deadline    *int64 `yaml:"startingDeadlineSeconds"`
		Suspend     bool   `yaml:"suspend"`
		Template    struct {
			Spec  jobSpec     `yaml:"spec"`
			Other otherFields `yaml:",inline"`
		} `yaml:"jobTemplate"`
		Other otherFields `yaml:",inline"`
	} `yaml:"spec"`
	Other otherFields `yaml:",inline"`
}

type jobSpec struct {
	Backoff     *int  `yaml:"backoffLimit"`
	Deadline    int64 `yaml:"activeDeadlineSeconds"`
	Parallelism *int  `yaml:"parallelism"`
	Completions *int  `yaml:"completions"`
	Suspend     bool  `yaml:"suspend"`
	Template    struct {
		Metadata otherFields `yaml:"metadata"`
		Spec     podSpec     `yaml:"spec"`
		Other    otherFields `yaml:",inline"`
	} `yaml:"template"`
	Other otherFields `yaml:",inline"`
}

// CronJob converts Kubernetes CronJob manifests to jobs. The input is YAML or JSON, and can contain
// several documents and lists such as the output of kubectl get. Manifests of other kinds are
// skipped and listed in a remark.
//
// concurrencyPolicy becomes the overlap policy, startingDeadlineSeconds becomes misfire.until, backoffLimit
// becomes retry.max, suspend becomes a pause, and the namespace becomes a label. activeDeadlineSeconds
// becomes the timeout of each attempt. A CronJob is not converted if it has several containers or relies on
// its image's entrypoint.
//
// These settings are dropped without a comment: status, labels, annotations outside the pod template,
// server-generated metadata and defaults, history limits, ttlSecondsAfterFinished, restartPolicy, and the
// settings for image pulls and termination messages.
func CronJob(r io.Reader, opts Options) (*Result, error) {
	data, err := textfile.ReadAll(r, MaxLength)
	if err != nil {
		return nil, err
	}
	if err := textfile.CheckYAML(data); err != nil {
		return nil, err
	}
	found := manifests{skipped: make(map[string]bool), seen: make(map[*yaml.Node]bool)}
	docs := yaml.NewDecoder(bytes.NewReader(jsonAsYAML(data)))
	for {
		var doc yaml.Node
		err := docs.Decode(&doc)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			if bytes.Contains(data, []byte("{{")) {
				return nil, fmt.Errorf("%w; if the file is a template, render it first, for example with \"helm template\"", err)
			}
			return nil, fmt.Errorf("%w; correct the syntax of the manifest", err)
		}
		if err := found.add(&doc, ""); err != nil {
			return nil, err
		}
	}
	result := Result{Entries: found.entries(opts)}
	if len(result.Entries) > 0 {
		result.Differs = []string{
			"Kubernetes ran each command in its own image, but belfry runs it on the machine or in the container of a belfry pod; " +
				"install the command's dependencies there",
			opts.placementRemark(),
		}
	}
	if kinds := slices.Sorted(maps.Keys(found.skipped)); len(kinds) > 0 {
		result.Differs = append(result.Differs, "manifests of these kinds are not imported: "+strings.Join(kinds, ", "))
	}
	result.finalize(opts)
	return &result, nil
}

func (c *cronJob) entry(opts Options) Entry {
	e := Entry{From: "CronJob " + c.Metadata.Name, Text: c.Spec.Schedule}
	e.Job.ID = sanitizeID(c.Metadata.Name)
	if c.Metadata.Namespace != "" {
		e.Job.Labels = map[string]string{"namespace": c.Metadata.Namespace}
	}
	c.schedule(&e, opts)
	c.policies(&e)
	c.Spec.Template.Spec.Template.Spec.setCommand(&e)
	c.report(&e)
	return e
}

// policies converts the CronJob's settings for late, failed and overlapping runs. It applies the
// Kubernetes defaults for settings that are missing.
func (c *cronJob) policies(e *Entry) {
	switch c.Spec.Concurrency {
	case "", "Allow":
		e.Job.Overlap = core.OverlapAllow
	case "Replace":
		e.Job.Overlap = core.OverlapReplace
	case "Forbid":
		if c.Spec.Deadline == nil { // Kubernetes starts the latest missed run when the previous one ends
			e.Job.Overlap = core.OverlapQueue
		} else {
			e.remark("Kubernetes could start an overlapping run later, within startingDeadlineSeconds, but belfry skips it; set overlap: queue to run it")
		}
	default:
		e.leaveOut("concurrencyPolicy %q is unknown; use Allow, Forbid or Replace", c.Spec.Concurrency)
	}
	if c.Spec.Suspend {
		e.Paused = "suspended in Kubernetes"
	}
	if d := c.Spec.Deadline; d != nil && *d <= 0 {
		e.leaveOut("no run can meet startingDeadlineSeconds: %d; remove that field", *d)
	} else if d != nil {
		limit := time.Duration(*d) * time.Second
		e.Job.Misfire.Until = limit
		if limit < time.Minute {
			e.Job.Misfire.After = limit
		}
	}
	c.Spec.Template.Spec.attempts(e)
}

// attempts sets the job's retries and timeout.
func (job *jobSpec) attempts(e *Entry) {
	retries := 6
	if job.Backoff != nil {
		retries = *job.Backoff
	}
	if retries > 0 {
		e.Job.Recover = core.RecoverRerun
		e.Job.Retry = core.Retry{Max: retries, Cap: 6 * time.Minute}
	}
	if e.Job.Timeout = time.Duration(job.Deadline) * time.Second; e.Job.Timeout > 0 && retries > 0 {
		e.remark("activeDeadlineSeconds limited all attempts together, but timeout limits each attempt separately")
	}
	if pod := time.Duration(job.Template.Spec.Deadline) * time.Second; pod > 0 && (e.Job.Timeout == 0 || pod < e.Job.Timeout) {
		e.Job.Timeout = pod
	}
	if job.Parallelism != nil && *job.Parallelism != 1 || job.Completions != nil && *job.Completions != 1 {
		e.leaveOut("a fire time is one run, so parallelism and completions must be 1; remove those fields")
	}
	if job.Suspend || len(job.Template.Spec.Gates) > 0 {
		e.leaveOut("suspend or schedulingGates in the job template makes each run wait for a controller; remove that field")
	}
}
