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
	Pods    []string  `json:"pods"`           // the live pods that write to the archive
	Size    int64     `json:"size"`           // estimated bytes in use; 0 until a pod has measured the archive
	Expires time.Time `json:"expires"`        // when the location is forgotten, unless a pod uses it again
}

// Locations returns the archives that pods have published in store. It does not access them.
func Locations(ctx context.Context, store core.Store) ([]Location, error) {
	all, err := locations(ctx, store)
	if err != nil {
		return nil, err
	}
	list, err := describeLocations(ctx, store, all)
	slices.SortFunc(list, func(a, b Location) int { return cmp.Or(cmp.Compare(a.URL, b.URL), cmp.Compare(a.Host, b.Host)) })
	return list, err
}

func describeLocations(ctx context.Context, store core.Store, all []location) ([]Location, error) {
	pods, err := podsIn(ctx, store)
	if err != nil {
		return nil, err
	}
	byKey, err := ledgers(ctx, store)
	if err != nil {
		return nil, err
	}
	list := make([]Location, len(all))
	for i := range all {
		l := &all[i]
		list[i] = Location{URL: l.URL, Host: l.Host, Pods: []string{}, Expires: l.Expires}
		ledger := byKey[l.Ledger]
		if ledger == nil {
			continue
		}
		list[i].Size = max(0, ledger.size())
		for k := range pods {
			pod := &pods[k]
			onHost := !l.isDirectory() || slices.Contains(l.Pods, pod.Name)
			if pod.Archive != nil && onHost && !ledger.Writers[pod.Archive.Writer].Seen.IsZero() {
				list[i].Pods = append(list[i].Pods, pod.Name)
			}
		}
	}
	return list, nil
}

// An inUseError names the pods that write to an archive.
type inUseError string

func (e inUseError) Error() string {
	return fmt.Sprintf("the archive is in use by %s, which would publish it again; change --archive there first", string(e))
}

func (inUseError) Unwrap() error { return core.ErrConflict }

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
	described, err := describeLocations(ctx, store, all)
	if err != nil {
		return err
	}
	for _, l := range described {
		if len(l.Pods) > 0 {
			return inUseError(someOf(l.Pods))
		}
	}
	for i := range all {
		if err := deleteRecord(ctx, store, &all[i].record); err != nil {
			return err
		}
	}
	return nil
}
