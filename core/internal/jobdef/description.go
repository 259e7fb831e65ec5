package jobdef

import (
	"fmt"
	"net/url"
	"strings"
)

// Limits in bytes.
const (
	maxDescription = 2000
	maxRunbook     = 500
)

// description validates the fields that explain a job to its users.
func (c *jobValidator) description(job *Job) {
	c.prose("description", job.Description, maxDescription)
	if job.Runbook == "" {
		return
	}

	// The dashboard and chat messages make a link of the URL, so it must not be a script or markup.
	u, err := url.Parse(job.Runbook)
	isWeb := err == nil && u.Host != "" && (u.Scheme == "http" || u.Scheme == "https")
	switch {
	case len(job.Runbook) > maxRunbook:
		c.Field("runbook", fmt.Sprintf("the URL has %d bytes", len(job.Runbook)), fmt.Sprintf("use at most %d", maxRunbook))
	case !isWeb || !isOneLine(job.Runbook) || strings.ContainsAny(job.Runbook, ` <>"`):
		c.Field("runbook", "the value is not an http or https URL", "use a URL such as https://wiki.example.com/backup, and percent-encode spaces, quotes and angle brackets")
	case u.User != nil:
		c.Field("runbook", "the URL has credentials, which every viewer could read", "remove them")
	}
}

// prose validates a text that may have several lines.
func (c *jobValidator) prose(field, text string, limit int) {
	switch {
	case text == "":
	case len(text) > limit:
		c.Field(field, fmt.Sprintf("the text has %d bytes", len(text)), fmt.Sprintf("use at most %d", limit))
	case !isOneLine(strings.NewReplacer("\r\n", " ", "\n", " ", "\t", " ").Replace(text)):
		c.Field(field, "the text has a control character or invalid UTF-8", "use plain text")
	}
}
