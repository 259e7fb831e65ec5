package archive

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/explain"
)

const (
	maxNamedHosts  = 5   // in a message
	maxListedHosts = 100 // in an ElsewhereError
	maxDashboard   = 256 // bytes
)

// ErrElsewhere matches an [ElsewhereError] that is certain, so waiting for an upload is pointless.
var ErrElsewhere = errors.New("the log is on another machine")

// An ElsewhereError reports that a log is, or may be, in a directory on another machine. It wraps
// [ErrNoLog].
type ElsewhereError struct {
	Hosts   []LogHost `json:"hosts"`   // up to 100, by name
	Certain bool      `json:"certain"` // the only host is known to have run the attempt
	Command string    `json:"command"` // prints the log on the machine that has it
}

// A LogHost is a machine that may have a log.
type LogHost struct {
	Name      string `json:"name"`
	Directory string `json:"directory"`

	// Missing is true if this machine has the same name but lacks the directory. The directory was then
	// moved, or is inside a container.
	Missing bool `json:"missing,omitempty"`

	// URL is the log's page in the machine's dashboard, or "" if no address is known. It comes from
	// the store, so show it to the user, and never send credentials to it automatically.
	URL string `json:"url,omitempty"`
}

func (e *ElsewhereError) Error() string {
	text := "the log is not on this machine, but may be on the disk of "
	if e.Certain {
		text = "the log is on the disk of "
	}
	text += nameHosts(e.Hosts) + "; "
	unlinked := false
	var remedies []string
	for _, host := range e.Hosts[:min(len(e.Hosts), maxNamedHosts)] {
		if host.URL == "" {
			unlinked = true
		} else {
			remedies = append(remedies, "open "+host.URL)
		}
	}
	text += strings.Join(append(remedies, `run "`+e.Command+`" there`), " or ")
	switch {
	case slices.ContainsFunc(e.Hosts, func(host LogHost) bool { return host.Missing }):
		text += "; this machine has the same name but lacks the directory, so restore the directory if it was moved"
	case unlinked:
		text += "; to get a link, start the pod there with --http and --http-url, or give all pods one archive on S3 or a shared file system"
	}
	return text
}

// Is reports whether target is [ErrElsewhere] and e is certain.
func (e *ElsewhereError) Is(target error) bool { return e.Certain && target == ErrElsewhere }

// Unwrap returns [ErrNoLog].
func (*ElsewhereError) Unwrap() error { return ErrNoLog }

func nameHosts(hosts []LogHost) string {
	var names []string
	for _, host := range hosts[:min(len(hosts), maxNamedHosts)] {
		names = append(names, host.Name+" ("+host.Directory+")")
	}
	if len(hosts) > maxNamedHosts {
		names = append(names, "other hosts")
	}
	return strings.Join(names, ", ")
}

// hosts names the machines that have the other directories.
func (p *published) hosts() string { return nameHosts(p.elsewhere(LogQuery{}).Hosts) }

// elsewhere lists the other machines that may have a log. If a directory is known to have been used
// by q.Pod, it leaves out the machines on which that pod has not run.
func (p *published) elsewhere(q LogQuery) *ElsewhereError {
	far := slices.DeleteFunc(slices.Clone(p.far), func(l location) bool { return !slices.Contains(l.Pods, q.Pod) })
	ranHere := slices.Contains(p.nearPods, q.Pod)
	e := &ElsewhereError{Certain: len(far) == 1 && !ranHere && !p.hasBucket, Command: q.command()}
	if len(far) == 0 && !ranHere {
		far = p.far
	}
	for _, l := range far {
		host := LogHost{Name: l.Host, Directory: l.URL, Missing: l.Host == p.host}
		if CheckDashboard(l.Dashboard) == nil {
			host.URL = strings.TrimSuffix(l.Dashboard, "/") + "/" + q.page()
		}
		e.Hosts = append(e.Hosts, host)
	}
	slices.SortFunc(e.Hosts, func(a, b LogHost) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Directory, b.Directory))
	})
	e.Hosts = e.Hosts[:min(len(e.Hosts), maxListedHosts)]
	return e
}

// CheckDashboard returns an error if address is not valid for [WriterOptions.Dashboard]. The error
// does not quote the address, which may contain a password.
func CheckDashboard(address string) error {
	u, err := url.Parse(address)
	unsafe := func(c rune) bool { return c <= ' ' || c > '~' || strings.ContainsRune(`?#\"`, c) }
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil ||
		len(address) > maxDashboard || strings.ContainsFunc(address, unsafe) {
		return fmt.Errorf("the address must be an HTTP or HTTPS URL of at most %d ASCII characters, without credentials, query or fragment; "+
			"use a value such as https://worker-1.example:8080", maxDashboard)
	}
	return nil
}

// page returns the URL fragment of the log's page in a dashboard.
func (q *LogQuery) page() string {
	values := url.Values{}
	if !q.Fire.IsZero() {
		values.Set("fire", q.Fire.UTC().Format(time.RFC3339Nano))
	}
	if q.Attempt > 0 {
		values.Set("attempt", strconv.Itoa(q.Attempt))
	}
	return "#/log/" + explain.PathSegment(q.Job) + "?" + values.Encode()
}

// command returns the shell command that prints the log.
func (q *LogQuery) command() string {
	command := "belfry job logs --full"
	if !q.Fire.IsZero() {
		command += " --run " + q.Fire.UTC().Format(time.RFC3339Nano)
	}
	if q.Attempt > 0 {
		command += " --attempt " + strconv.Itoa(q.Attempt)
	}
	if strings.HasPrefix(q.Job, "-") {
		command += " --"
	}
	return command + " " + explain.ShellQuote(q.Job)
}
