package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
)

// errLocked reports versions that Object Lock still protects. A later purge deletes them.
var errLocked = errors.New("deleted objects are under Object Lock retention")

func (b *bucket) remove(ctx context.Context, keys []string) error {
	objects := make([]minio.ObjectInfo, len(keys))
	for i, key := range keys {
		objects[i].Key = b.prefix + key
	}
	_, err := b.delete(ctx, objects)
	return err
}

// delete deletes objects or their versions in batches. It returns the keys that it could not delete,
// and an error for one of them. That error is errLocked only if there is no other.
func (b *bucket) delete(ctx context.Context, objects []minio.ObjectInfo) (kept map[string]bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()
	results, err := b.client.RemoveObjectsWithIter(ctx, b.name, slices.Values(objects), minio.RemoveObjectsOptions{})
	if err != nil {
		return nil, b.wrap(err)
	}
	kept = map[string]bool{}
	var locked error
	for result := range results {
		switch {
		case result.DeleteMarker:
			b.versioning.sawDeleteMarker.Store(true)
		case result.Err == nil, minio.ToErrorResponse(result.Err).Code == "NoSuchKey":
		case isLocked(result.Err):
			kept[result.ObjectName] = true
			locked = errLocked
		default:
			kept[result.ObjectName] = true
			err = b.wrap(result.Err)
		}
	}
	return kept, firstError(err, b.wrap(ctx.Err()), locked)
}

// isLocked reports whether Object Lock refused a deletion. AWS uses the code of a missing
// permission for that, so only the message tells the two apart.
func isLocked(err error) bool {
	response := minio.ToErrorResponse(err)
	text := strings.ToLower(response.Code + " " + response.Message)
	return strings.Contains(text, "object lock") || strings.Contains(text, "objectlock") || strings.Contains(text, "worm")
}

// purge deletes the versions that a versioned bucket has kept of deleted objects.
func (b *bucket) purge(ctx context.Context, folder string, owned func(key string) bool) error {
	if !b.versioning.likely() {
		return nil
	}
	err := b.purgeVersions(ctx, folder, owned)
	switch {
	case err == nil, errors.Is(err, errLocked):
		return err
	case b.keepsNoVersions(ctx, err):
		b.versioning.disproved.Store(true)
		return nil
	}
	return fmt.Errorf("the bucket is versioned, and its deleted objects cannot be freed, "+
		"which needs s3:ListBucketVersions and s3:DeleteObjectVersion: %w", err)
}

func (b *bucket) purgeVersions(ctx context.Context, folder string, owned func(key string) bool) error {
	var dead []minio.ObjectInfo // delete markers, and the versions behind them
	var locked error
	flush := func() error {
		err := b.deleteVersions(ctx, dead)
		dead = nil
		if errors.Is(err, errLocked) {
			locked = err
			return nil
		}
		return err
	}
	for v, err := range b.list(ctx, minio.ListObjectsOptions{Prefix: b.prefix + folder + "/", Recursive: true, WithVersions: true}) {
		if err == nil && len(dead) >= maxRemove && v.Key != dead[len(dead)-1].Key { // keeps a key's versions together
			err = flush()
		}
		if err != nil {
			return err
		}
		if (v.IsDeleteMarker || !v.IsLatest) && owned(strings.TrimPrefix(v.Key, b.prefix)) {
			dead = append(dead, v)
		}
	}
	return firstError(flush(), locked)
}

// deleteVersions deletes versions, and then the delete markers of the keys that have no version left.
// Deleting another marker would bring its object back.
func (b *bucket) deleteVersions(ctx context.Context, dead []minio.ObjectInfo) error {
	versions := slices.DeleteFunc(slices.Clone(dead), func(v minio.ObjectInfo) bool { return v.IsDeleteMarker })
	kept, err := b.delete(ctx, versions)
	if err != nil && !errors.Is(err, errLocked) {
		return err
	}
	markers := slices.DeleteFunc(dead, func(v minio.ObjectInfo) bool { return !v.IsDeleteMarker || kept[v.Key] })
	_, markerErr := b.delete(ctx, markers)
	return firstError(markerErr, err)
}
