package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// concurrentDeletes limits the requests to a server that deletes only one object with each.
const concurrentDeletes = 32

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

// delete deletes objects or their versions. It returns the keys that it could not delete, and an error
// for one of them. That error is errLocked only if there is no other.
func (b *bucket) delete(ctx context.Context, objects []minio.ObjectInfo) (kept map[string]bool, err error) {
	kept = map[string]bool{}
	var locked error
	for batch := range slices.Chunk(objects, maxRemove) {
		results, batchErr := b.deleteBatch(ctx, batch)
		if batchErr != nil {
			return nil, b.wrap(batchErr)
		}
		for _, result := range results {
			switch code := minio.ToErrorResponse(result.Err).Code; {
			case result.DeleteMarker:
				b.versioning.sawDeleteMarker.Store(true)
			case result.Err == nil, code == minio.NoSuchKey, code == minio.NoSuchVersion:
			case isLocked(result.Err):
				kept[result.ObjectName] = true
				locked = errLocked
			default:
				kept[result.ObjectName] = true
				err = b.wrap(result.Err)
			}
		}
	}
	return kept, cmp.Or(err, locked)
}

// deleteBatch deletes up to maxRemove objects, with one request if the server supports that. For
// Google Cloud Storage, the client would send a request for each object in turn, all within one timeout.
func (b *bucket) deleteBatch(ctx context.Context, objects []minio.ObjectInfo) ([]minio.RemoveObjectResult, error) {
	if !b.noMultiDelete.Load() && !s3utils.IsGoogleEndpoint(*b.client.EndpointURL()) {
		results, err := b.deleteTogether(ctx, objects)
		if !slices.ContainsFunc(results, isUnsupported) {
			return results, err
		}
		b.noMultiDelete.Store(true)
	}
	var results []minio.RemoveObjectResult
	for result, err := range prefetch(ctx, each(objects), atOnce[minio.ObjectInfo](concurrentDeletes), b.deleteOne) {
		if err != nil {
			return nil, err
		}
		results = append(results, result)
	}
	return results, nil
}

func (b *bucket) deleteTogether(ctx context.Context, objects []minio.ObjectInfo) ([]minio.RemoveObjectResult, error) {
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()
	results, err := b.client.RemoveObjectsWithIter(ctx, b.name, slices.Values(objects), minio.RemoveObjectsOptions{})
	if err != nil {
		return nil, err
	}
	return slices.Collect(results), ctx.Err()
}

// deleteOne reports a refusal in its result. It returns an error only if the server did not respond,
// which ends the whole batch.
func (b *bucket) deleteOne(ctx context.Context, o minio.ObjectInfo) (minio.RemoveObjectResult, error) {
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()
	err := b.client.RemoveObject(ctx, b.name, o.Key, minio.RemoveObjectOptions{VersionID: o.VersionID})
	if err != nil && minio.ToErrorResponse(err).StatusCode == 0 {
		return minio.RemoveObjectResult{}, err
	}
	return minio.RemoveObjectResult{ObjectName: o.Key, Err: err}, nil
}

func isUnsupported(result minio.RemoveObjectResult) bool {
	response := minio.ToErrorResponse(result.Err)
	return response.StatusCode == http.StatusNotImplemented || response.Code == minio.NotImplemented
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
	return cmp.Or(flush(), locked)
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
	return cmp.Or(markerErr, err)
}
