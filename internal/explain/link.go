package explain

import (
	"net/url"
	"strings"
)

// PathSegment encodes a job ID for a URL of the API or the dashboard. A slash is written as "~", because
// proxies may decode %2F. The "~" in a task's ID is written as an escaped ",", which IDs cannot contain.
func PathSegment(id string) string {
	return url.PathEscape(strings.NewReplacer("/", "~", "~", ",").Replace(id))
}
