package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/belfry-io/belfry/core"
)

// Options configures access to an archive. A directory needs no options.
type Options struct {
	AccessKey, SecretKey, SessionToken string // S3 credentials

	// MetadataCredentials permits requests for S3 credentials to the cloud's metadata service. It
	// applies only if AccessKey is empty.
	MetadataCredentials bool

	Timeout time.Duration // maximum duration of one S3 request; default: 30s
}

// An Archive is a directory, or a prefix in an S3 bucket. It implements [Reader], is safe for
// concurrent use and does not need to be closed.
type Archive struct {
	url     string
	objects objectStore
	encoder func() *zstd.Encoder
	decoder func() *zstd.Decoder
	indexes indexCache
}

// An objectStore holds immutable objects under keys that are separated by slashes.
type objectStore interface {
	// put stores an object atomically.
	put(ctx context.Context, key string, data []byte) error
	// get returns a part of an object. Its error wraps [fs.ErrNotExist] if the object is missing.
	get(ctx context.Context, key string, part span) ([]byte, error)
	// remove deletes up to maxRemove objects. A missing object is no error.
	remove(ctx context.Context, keys []string) error
	// purge frees the space that removed objects below a folder still use, if owned accepts their keys.
	purge(ctx context.Context, folder string, owned func(key string) bool) error
	// blockSize returns the unit in which objects and folders use space, or 0 if folders are free.
	blockSize() int64
	// walk lists all objects below a folder, in key order. It may include objects that have just
	// been removed.
	walk(ctx context.Context, folder string) iter.Seq2[object, error]
	// folders returns the sorted names of the folders directly below a folder.
	folders(ctx context.Context, folder string) ([]string, error)
}

type object struct {
	key      string
	size     int64
	modified time.Time
}

// maxRemove is the number of objects that one S3 request can delete.
const maxRemove = 1000

// A newObject is an object that is ready to be stored.
type newObject struct {
	key  string
	data []byte
}

// A span is a range of bytes. The zero value stands for a whole object.
type span struct{ offset, size int64 }

func (s span) end() int64 { return s.offset + s.size }

// footprint returns the space that an object of the given size uses.
func (a *Archive) footprint(size int64) int64 {
	block := max(a.objects.blockSize(), 1)
	return (size + block - 1) / block * block
}

// Open returns the archive at location, which is a directory or a URL of the form
// s3://bucket/prefix?endpoint=https://host&region=name. Both parameters are optional. Open does not
// access the archive, so an error always wraps [core.ErrInvalid]. The opts argument may be nil.
func Open(location string, opts *Options) (*Archive, error) {
	switch {
	case strings.HasPrefix(location, s3Scheme):
		return openS3(location, cmp.Or(opts, &Options{}))
	case location == "", strings.Contains(location, "://"), strings.HasPrefix(strings.ToLower(location), "s3:"):
		return nil, invalid("archive", "the location is neither a directory nor an S3 URL", "use DIR or s3://bucket/prefix")
	}
	root, err := filepath.Abs(location)
	if err != nil {
		return nil, invalid("archive", err.Error(), "use an absolute path")
	}
	return newArchive(root, directory(root)), nil
}

// String returns the archive's absolute path or its URL. The result contains no credentials.
func (a *Archive) String() string { return a.url }

func invalid(field, problem, remedy string) error {
	return &core.FieldError{Field: field, Problem: problem, Remedy: remedy}
}

// maxObject limits the size of an object before and after compression.
const maxObject = 64 << 20

const (
	concurrentEncoders = 2
	encoderWindow      = 128 << 10 // each encoder keeps a buffer of this size; logs rarely repeat text from further back
)

func newArchive(url string, objects objectStore) *Archive {
	return &Archive{
		url: url, objects: objects,
		encoder: sync.OnceValue(func() *zstd.Encoder {
			return must(zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(concurrentEncoders),
				zstd.WithWindowSize(encoderWindow), zstd.WithLowerEncoderMem(true), zstd.WithZeroFrames(true)))
		}),
		decoder: sync.OnceValue(func() *zstd.Decoder { return must(zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxObject))) }),
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err) // unreachable: the codecs' options are constants
	}
	return v
}

// load reads and decompresses an object.
func (a *Archive) load(ctx context.Context, key string) ([]byte, error) {
	packed, err := a.objects.get(ctx, key, span{})
	if err != nil {
		return nil, err
	}
	data, err := a.decoder().DecodeAll(packed, nil)
	if err != nil {
		return nil, a.corrupt(key, err)
	}
	return data, nil
}

var errCorrupt = errors.New("corrupt")

func (a *Archive) corrupt(key string, err error) error {
	return fmt.Errorf("the object %s in the archive %s is %w (%w); delete it to read the rest", key, a, errCorrupt, err)
}
