package archive

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

const (
	locationPrefix = "archive/"          // of the keys in the store
	markerFolder   = "belfry-archive-id" // has one file for each host that writes to a directory, or one object in a bucket
	maxPodNames    = 64
)

// A location is the record in which pods publish their archive.
type location struct {
	URL     string    `json:"url"`
	Host    string    `json:"host,omitempty"`   // only for a directory
	Marker  string    `json:"marker,omitempty"` // content of the host's marker file, which identifies a shared directory
	Pods    []string  `json:"pods,omitempty"`   // names of the latest pods that wrote to a directory
	Ledger  string    `json:"ledger_key,omitempty"`
	Expires time.Time `json:"expires"` // when the last data expires, unless a pod renews the record

	Dashboard    string `json:"dashboard,omitempty"`     // base URL of a dashboard that can read the directory
	DashboardPod string `json:"dashboard_pod,omitempty"` // name of the pod that published Dashboard

	record core.Record
}

func (l *location) isDirectory() bool { return !strings.HasPrefix(l.URL, s3Scheme) }

func (l *location) key() string {
	sum := sha256.Sum256([]byte(l.Host + "\n" + l.URL))
	return fmt.Sprintf("%s%x", locationPrefix, sum[:12])
}

func (l *location) markerKey() string {
	return markerFolder + "/" + strings.TrimPrefix(l.key(), locationPrefix)
}

// visibleFrom reports whether this process sees the published archive.
func (l *location) visibleFrom(ctx context.Context, host string) bool {
	if !l.isDirectory() {
		return true
	}
	if l.Host == host {
		return directory(l.URL).exists() // a reader reports other errors itself
	}
	marker, err := directory(l.URL).get(ctx, l.markerKey(), span{})
	return err == nil && string(marker) == l.Marker
}

func locations(ctx context.Context, store core.Store) ([]location, error) {
	recs, err := listRecords(ctx, store, locationPrefix)
	var all []location
	for _, rec := range recs {
		l := location{record: rec}
		if json.Unmarshal(rec.State, &l) == nil && l.URL != "" {
			all = append(all, l)
		}
	}
	return all, err
}
