package archive

import (
	"context"
	"errors"
	"sync/atomic"
)

// versioning holds what responses have shown about whether a bucket keeps the versions of deleted
// objects. A delete marker proves that it does. A version ID only suggests it, because servers such
// as Cloudflare R2 return one for every upload.
type versioning struct {
	sawDeleteMarker atomic.Bool
	sawVersionID    atomic.Bool
	disproved       atomic.Bool // the server returns version IDs, but keeps no versions
}

func (v *versioning) likely() bool {
	return v.sawDeleteMarker.Load() || v.sawVersionID.Load() && !v.disproved.Load()
}

// keepsNoVersions reports whether a purge that has failed with purgeErr had nothing to free. Pods
// need no permission to read the bucket's configuration, so without it the error decides.
func (b *bucket) keepsNoVersions(ctx context.Context, purgeErr error) bool {
	if b.versioning.sawDeleteMarker.Load() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()
	config, err := b.client.GetBucketVersioning(ctx, b.name)
	if err != nil {
		return errors.Is(purgeErr, errNotImplemented)
	}
	return !config.Enabled() && !config.Suspended()
}
