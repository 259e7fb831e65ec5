package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A Location is an archive that a pod has published in the store.
type Location struct {
	URL     string    `json:"url"`            // an absolute path or an S3 URL
	Host    string    `json:"host,omitempty"` // the machine that has the directory
	Pods    []string  `json:"pods"`           // the live pods that write to the archive; pods of version 0.3.0 are not known
	Size    int64     `json:"size"`           // estimated bytes in use; 0 until a pod has measured the archive
	Expires time.Time `json:"expires"`        // when the location is forgotten, unless a pod uses it again
}

// Locations returns the archives that pods have published in store. It does not access them.
func Locations(ctx context.Context, store core.Store) ([]Location, error) {
	all, err := locations(ctx, store)
	if err != nil {
		return nil, err
	}
	pods, err := podsIn(ctx, store)
	if err != nil {
		return nil, err
	}
	list := make([]Location, len(all))
	for i := range all {
		list[i], err = all[i].describe(ctx, store, pods)
		if err != nil {
			return nil, err
		}
	}
	slices.SortFunc(list, func(a, b Location) int { return cmp.Or(cmp.Compare(a.URL, b.URL), cmp.Compare(a.Host, b.Host)) })
	return list, nil
}

func (l *location) describe(ctx context.Context, store core.Store, pods []core.Pod) (Location, error) {
	described := Location{URL: l.URL, Host: l.Host, Pods: []string{}, Expires: l.Expires}
	ledger, _, err := readLedger(ctx, store, l)
	if err != nil {
		return described, err
	}
	described.Size = max(0, ledger.size())
	for i := range pods {
		if pods[i].Archive == nil {
			continue
		}
		if _, writes := ledger.Writers[pods[i].Archive.Writer]; writes {
			described.Pods = append(described.Pods, pods[i].Name)
		}
	}
	return described, nil
}

// Forget removes the archive at url from the published locations, so that a [Finder] no longer reads
// it. It deletes no archived data. If host is not empty, it forgets only that machine's directory.
//
// The error wraps [core.ErrNotFound] if there is no such location, and [core.ErrConflict] if a live
// pod writes to it.
func Forget(ctx context.Context, store core.Store, url, host string) error {
	all, err := locations(ctx, store)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(l location) bool { return l.URL != url || host != "" && l.Host != host })
	if len(all) == 0 {
		return notFoundError(`no pod has published that archive; copy its location from "belfry archive list"`)
	}
	pods, err := podsIn(ctx, store)
	if err != nil {
		return err
	}
	for i := range all {
		described, err := all[i].describe(ctx, store, pods)
		if err != nil {
			return err
		}
		if len(described.Pods) > 0 {
			return fmt.Errorf("%w: the archive is in use by %s, which would publish it again; change --archive there first",
				core.ErrConflict, someOf(described.Pods))
		}
	}
	for i := range all {
		if err := all[i].forget(ctx, store); err != nil {
			return err
		}
	}
	return nil
}
