package importer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// manifests collects the CronJobs in YAML documents and lists.
type manifests struct {
	jobs    []*cronJob
	skipped map[string]bool     // kinds of the manifests that are not CronJobs
	seen    map[*yaml.Node]bool // visited anchors, because aliases may form cycles
}

// add reads a manifest or a list of manifests. The kind argument is the default for manifests that
// do not specify a kind.
func (m *manifests) add(node *yaml.Node, kind string) error {
	node = cmp.Or(node.Alias, node)
	if m.seen[node] || node.IsZero() || node.Tag == "!!null" {
		return nil
	}
	if node.Anchor != "" {
		m.seen[node] = true
	}
	if node.Kind == yaml.MappingNode {
		return m.object(node, kind)
	}
	if node.Kind == yaml.ScalarNode {
		m.skipped["(no kind)"] = true
	}
	for _, item := range node.Content {
		if err := m.add(item, kind); err != nil {
			return err
		}
	}
	return nil
}

func (m *manifests) object(node *yaml.Node, kind string) error {
	var head struct {
		Kind  string    `yaml:"kind"`
		Items yaml.Node `yaml:"items"`
	}
	if err := node.Decode(&head); err != nil {
		return unreadable("manifest", err)
	}
	switch kind = cmp.Or(head.Kind, kind); {
	case kind == "CronJob":
		c := new(cronJob)
		if err := node.Decode(c); err != nil {
			return unreadable(kind, err)
		}
		m.jobs = append(m.jobs, c)
	case !head.Items.IsZero():
		return m.add(&head.Items, strings.TrimSuffix(kind, "List"))
	default:
		m.skipped[cmp.Or(kind, "(no kind)")] = true
	}
	return nil
}

func unreadable(kind string, err error) error {
	return fmt.Errorf("cannot parse a Kubernetes %s in the YAML file: %s", kind, strings.ReplaceAll(strings.TrimPrefix(err.Error(), "yaml: "), "\n", " "))
}

// entries converts the CronJobs.
func (m *manifests) entries(opts Options) []Entry {
	entries := make([]Entry, len(m.jobs))
	for i, c := range m.jobs {
		entries[i] = c.entry(opts)
	}
	return entries
}

// otherFields receives the fields of an object that the importer does not read.
type otherFields map[string]yaml.Node

// harmlessFields lists fields that need no remark because they are bookkeeping or defaults that the
// API server fills in. An item of the form name=value matches only that value.
func harmlessFields() []string {
	return strings.Fields(`apiVersion kind status
	metadata.uid metadata.resourceVersion metadata.generation metadata.creationTimestamp
	metadata.managedFields metadata.selfLink metadata.labels metadata.annotations
	spec.successfulJobsHistoryLimit spec.failedJobsHistoryLimit jobTemplate.metadata
	job.ttlSecondsAfterFinished template.metadata.name template.metadata.labels
	pod.restartPolicy pod.imagePullSecrets pod.dnsPolicy=ClusterFirst
	pod.schedulerName=default-scheduler pod.terminationGracePeriodSeconds=30
	container.imagePullPolicy container.terminationMessagePath container.terminationMessagePolicy`)
}

// names returns the prefixed names of the fields that are neither empty nor harmless.
func (f otherFields) names(prefix string) []string {
	var names []string
	for _, key := range slices.Sorted(maps.Keys(f)) {
		node, name := f[key], prefix+key
		empty := node.Tag == "!!null" || node.Value == "" && len(node.Content) == 0
		if !empty && !slices.Contains(harmlessFields(), name) && !slices.Contains(harmlessFields(), name+"="+node.Value) {
			names = append(names, name)
		}
	}
	return names
}

// report adds a remark that lists the fields that are not imported.
func (c *cronJob) report(e *Entry) {
	job := &c.Spec.Template.Spec
	pod := &job.Template.Spec
	left := slices.Concat(c.Other.names(""), c.Metadata.Other.names("metadata."), c.Spec.Other.names("spec."),
		c.Spec.Template.Other.names("jobTemplate."), job.Other.names("job."), job.Template.Other.names("template."),
		job.Template.Metadata.names("template.metadata."), pod.Other.names("pod."))
	if len(pod.Containers) > 0 {
		left = append(left, pod.Containers[0].Other.names("container.")...)
		for _, v := range pod.Containers[0].Env {
			left = append(left, v.Other.names("env."+v.Name+".")...)
		}
	}
	if len(left) > 0 {
		e.remark("these fields are not imported: %s", strings.Join(left, ", "))
	}
}
