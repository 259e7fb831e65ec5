package jobfile

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
)

// A ChangeKind describes what importing a job would do.
type ChangeKind string

// These are the values of [ChangeKind].
const (
	Create    ChangeKind = "create"     // the job does not exist yet
	Update    ChangeKind = "change"     // some fields differ from the stored job
	Same      ChangeKind = "same"       // the job is identical to the stored job
	Older     ChangeKind = "older"      // the job is ignored because its revision is lower than the stored revision
	OnlyThere ChangeKind = "only-there" // the job is stored but is not in the file; it is left unchanged
	Delete    ChangeKind = "delete"     // the job was removed from the file; Diff never returns this kind
)

// A Change describes the effect of an import on one job.
type Change struct {
	ID     string     `json:"id"`
	Kind   ChangeKind `json:"kind"`
	Fields []string   `json:"fields,omitempty"` // for Update and Older, the differing fields, such as "schedule" or "retry.max"
	Note   string     `json:"note,omitempty"`   // additional information set by the caller; Diff leaves it empty
}

// Diff compares the jobs in a file with the stored jobs. The result starts with the file's jobs, in
// their original order. It ends with the jobs that exist only in the store, in ID order.
//
// Diff reports a job as unchanged if importing the job would not modify the stored copy. Revisions
// are compared only if the job in the file has a nonzero revision.
//
// Diff returns an error if a job cannot be encoded as JSON, for example because its schedule is
// invalid.
func Diff(stored, file []core.Job) ([]Change, error) {
	storedByID := make(map[string]*core.Job, len(stored))
	for i := range stored {
		storedByID[stored[i].ID] = &stored[i]
	}
	changes := make([]Change, 0, len(file))
	for i := range file {
		job := &file[i]
		c, err := compare(storedByID[job.ID], job)
		if err != nil {
			return nil, fmt.Errorf("compare job %s: %w", job.ID, err)
		}
		changes = append(changes, c)
		delete(storedByID, job.ID)
	}
	left := len(changes)
	for id := range storedByID {
		changes = append(changes, Change{ID: id, Kind: OnlyThere})
	}
	slices.SortFunc(changes[left:], func(a, b Change) int { return strings.Compare(a.ID, b.ID) })
	return changes, nil
}

func compare(stored, job *core.Job) (Change, error) {
	c := Change{ID: job.ID, Kind: Create}
	if stored == nil {
		return c, nil
	}
	old := *stored
	if job.Revision == 0 { // revision 0 always applies and keeps the stored revision
		old.Revision = 0
	}
	var err error
	if c.Fields, err = changedFields(&old, job); err != nil {
		return c, err
	}
	switch {
	case len(c.Fields) == 0:
		c.Kind = Same
	case job.Revision != 0 && job.Revision < old.Revision:
		c.Kind = Older
	default:
		c.Kind = Update
	}
	return c, nil
}

// changedFields lists the fields in which two jobs differ, in the order of an export. For
// labels and nested policies, it lists the individual subfields.
func changedFields(a, b *core.Job) ([]string, error) {
	na, err := jobNode(a)
	if err != nil {
		return nil, err
	}
	nb, err := jobNode(b)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, name := range jobSchema.names {
		va, vb := na.get(name), nb.get(name)
		if equal(va, vb) {
			continue
		}
		if name != "labels" && jobSchema.subs[name] == nil {
			names = append(names, name)
			continue
		}
		for _, subfield := range subfieldNames(va, vb) {
			if !equal(va.get(subfield), vb.get(subfield)) {
				names = append(names, name+"."+subfield)
			}
		}
	}
	return names, nil
}

// subfieldNames returns the sorted union of the field names of a and b.
func subfieldNames(a, b *node) []string {
	var names []string
	for _, n := range []*node{a, b} {
		if n == nil {
			continue
		}
		for _, f := range n.fields {
			names = append(names, f.name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func equal(a, b *node) bool {
	if a == nil || b == nil {
		return a == b
	}
	return bytes.Equal(a.json(), b.json())
}
