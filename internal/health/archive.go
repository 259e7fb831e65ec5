package health

import (
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// The kinds of an [ArchiveProblem]. They are the values of a metric's label.
const (
	ArchiveUpload  = "upload"  // the archive accepts no writes
	ArchiveExpiry  = "expiry"  // the archive does not keep its limits
	ArchiveDropped = "dropped" // a pod has recently dropped output or outcomes
)

// droppedFor is how long dropped data is reported.
const droppedFor = time.Hour

// An ArchiveProblem is a problem with the archive, and the pods that have it.
type ArchiveProblem struct {
	Kind   string
	Severe bool
	Title  string // completes a sentence that begins with "the archive"
	Detail string // as one of the pods reports it
	Remedy Remedy
	Since  time.Time // zero if unknown
	Pods   []*core.Pod
}

// ArchiveProblems returns one problem of each kind, which has no pods if no pod has it.
func ArchiveProblems(pods []core.Pod, now time.Time) []ArchiveProblem {
	upload := ArchiveProblem{
		Kind: ArchiveUpload, Severe: true, Title: "accepts no writes",
		Remedy: Advise("check the archive's location, credentials and free space; the pods retry, but drop data when their spool is full"),
	}
	expiry := ArchiveProblem{
		Kind: ArchiveExpiry, Title: "does not keep its limits",
		Remedy: Advise("check that the pods may list and delete the archive's objects; they try again by themselves"),
	}
	dropped := ArchiveProblem{
		Kind: ArchiveDropped, Title: "lacks some recent output or outcomes",
		Remedy: Advise("check the archive's speed, and the free space in the directory of --archive-spool"),
	}
	for i := range pods {
		pod := &pods[i]
		status := pod.Archive
		if status == nil {
			continue
		}
		if status.Error != "" {
			upload.add(pod, status.Error)
			if upload.Since.IsZero() || status.Since.Before(upload.Since) {
				upload.Since = status.Since
			}
		}
		if status.ExpiryError != "" {
			expiry.add(pod, status.ExpiryError)
		}
		if now.Sub(status.LastDrop) < droppedFor {
			dropped.add(pod, fmt.Sprintf("pod %s dropped data at %s, because %s did not accept it in time", pod.Name, explain.UTC(status.LastDrop), status.Location))
		}
	}
	return []ArchiveProblem{upload, expiry, dropped}
}

func (p *ArchiveProblem) add(pod *core.Pod, detail string) {
	p.Pods = append(p.Pods, pod)
	p.Detail = detail
}

func (c *Cluster) archiveProblems() (found []Problem) {
	for _, p := range ArchiveProblems(c.Pods, c.Now) {
		if len(p.Pods) == 0 {
			continue
		}
		who := "pod " + p.Pods[0].Name
		if len(p.Pods) > 1 {
			who += fmt.Sprintf(" and %d more", len(p.Pods)-1)
		}
		if !p.Since.IsZero() {
			who += ", since " + explain.UTC(p.Since)
		}
		found = append(found, Problem{
			Kind: Archive, Subject: string(Archive), Severity: severeIf(p.Severe), Since: p.Since, reporter: p.Pods[0],
			Cause: fmt.Sprintf("it %s (%s): %s", p.Title, who, p.Detail), Remedy: p.Remedy,
		})
	}
	return found
}
