package archive

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

const s3Scheme = "s3://"

var errNotImplemented = errors.New("the server does not support the request")

// A bucket is an objectStore on an S3 server.
type bucket struct {
	client  *minio.Client
	url     string
	name    string
	prefix  string // empty, or ends with a slash
	timeout time.Duration

	versioning    versioning
	noMultiDelete atomic.Bool // the server does not support the deletion of several objects at once
}

// An s3Location is a parsed S3 URL.
type s3Location struct {
	bucket, prefix, region string
	endpoint               *url.URL
}

// parseS3 parses an S3 URL. Its errors never quote the URL, which might contain a key by mistake.
func parseS3(location string) (*s3Location, error) {
	const form = "use s3://bucket/prefix?endpoint=https://host&region=name"
	u, err := url.Parse(location)
	if err != nil || u.Fragment != "" {
		return nil, invalid("archive", "the S3 URL is malformed", form)
	}
	if u.User != nil {
		return nil, invalid("archive", "the S3 URL contains credentials, which pods would publish in the store", "pass the keys separately")
	}
	if s3utils.CheckValidBucketNameStrict(u.Host) != nil {
		return nil, invalid("archive", "the S3 URL has no valid bucket name", form)
	}
	query, err := url.ParseQuery(u.RawQuery)
	l := &s3Location{bucket: u.Host, prefix: strings.Trim(path.Clean("/"+u.Path), "/"), region: query.Get("region")}
	endpoint := cmp.Or(query.Get("endpoint"), "https://s3.amazonaws.com")
	query.Del("region")
	query.Del("endpoint")
	if err != nil || len(query) > 0 {
		return nil, invalid("archive", "the S3 URL has a parameter other than endpoint and region", form)
	}
	e, err := url.Parse(endpoint)
	if err != nil || e.Host == "" || e.Scheme != "http" && e.Scheme != "https" || strings.TrimSuffix(endpoint, "/") != e.Scheme+"://"+e.Host {
		return nil, invalid("archive", "the endpoint is not of the form https://host:port", form)
	}
	if l.endpoint = e; l.prefix != "" {
		l.prefix += "/"
	}
	return l, nil
}

func openS3(location string, o *Options) (*Archive, error) {
	l, err := parseS3(location)
	if err != nil {
		return nil, err
	}
	var creds *credentials.Credentials
	switch {
	case o.AccessKey != "" && o.SecretKey != "":
		creds = credentials.NewStaticV4(o.AccessKey, o.SecretKey, o.SessionToken)
	case o.AccessKey == "" && o.MetadataCredentials:
		creds = credentials.NewIAM("")
	default:
		return nil, invalid("archive", "there are no credentials for "+location,
			"set BELFRY_ARCHIVE_ACCESS_KEY and BELFRY_ARCHIVE_SECRET_KEY (in Go: archive.Options)")
	}
	secure := l.endpoint.Scheme == "https"
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, invalid("archive", err.Error(), "check the system's certificates")
	}
	transport.MaxIdleConnsPerHost = concurrentReads
	client, err := minio.New(l.endpoint.Host, &minio.Options{Creds: creds, Secure: secure, Region: l.region, Transport: transport, MaxRetries: 2})
	if err != nil {
		return nil, invalid("archive", err.Error(), "check the endpoint")
	}
	b := &bucket{client: client, url: location, name: l.bucket, prefix: l.prefix, timeout: cmp.Or(o.Timeout, 30*time.Second)}
	return newArchive(location, b), nil
}

// wrap hides the type of err, so that callers do not mistake a network error for one of the store.
func (b *bucket) wrap(err error) error {
	switch {
	case err == nil:
		return nil
	case minio.ToErrorResponse(err).Code == "NoSuchKey":
		return fmt.Errorf("cannot access the archive %s: %w", b.url, fs.ErrNotExist)
	case minio.ToErrorResponse(err).StatusCode == http.StatusNotImplemented:
		return fmt.Errorf("cannot access the archive %s: %w: %s", b.url, errNotImplemented, err.Error())
	}
	return fmt.Errorf("cannot access the archive %s: %s", b.url, err.Error())
}

func (*bucket) blockSize() int64 { return 0 }

// put sends a checksum, because a bucket with Object Lock refuses uploads without one. The request's
// signature covers that checksum, so the content needs no signature of its own.
func (b *bucket) put(ctx context.Context, key string, data []byte) error {
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()
	sum := md5.Sum(data) // S3 defines the checksum; the client would allocate a buffer to compute it
	info, err := minio.Core{Client: b.client}.PutObject(ctx, b.name, b.prefix+key, bytes.NewReader(data), int64(len(data)),
		base64.StdEncoding.EncodeToString(sum[:]), "", minio.PutObjectOptions{ContentType: "application/zstd", DisableContentSha256: true})
	if info.VersionID != "" && info.VersionID != "null" {
		b.versioning.sawVersionID.Store(true)
	}
	return b.wrap(err)
}

func (b *bucket) get(ctx context.Context, key string, part span) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()
	var o minio.GetObjectOptions
	if part.size > 0 {
		if err := o.SetRange(part.offset, part.end()-1); err != nil {
			return nil, b.wrap(err)
		}
	}
	body, _, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, b.prefix+key, o)
	if err != nil {
		return nil, b.wrap(err)
	}
	defer body.Close()
	data, err := io.ReadAll(io.LimitReader(body, maxObject))
	return data, b.wrap(err)
}

// list lists objects. The timeout applies to each page, because a listing can be long.
func (b *bucket) list(ctx context.Context, o minio.ListObjectsOptions) iter.Seq2[minio.ObjectInfo, error] {
	return func(yield func(minio.ObjectInfo, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		idle := time.AfterFunc(b.timeout, cancel)
		defer idle.Stop()
		var err error
		for info := range b.client.ListObjectsIter(ctx, b.name, o) {
			if idle.Stop(); info.Err != nil {
				err = info.Err
				break
			}
			if !yield(info, nil) {
				return
			}
			idle.Reset(b.timeout)
		}
		if ctx.Err() != nil { // the client ends a cancelled listing without an error
			err = errors.New("the server did not respond in time")
		}
		if err != nil {
			yield(minio.ObjectInfo{}, b.wrap(err))
		}
	}
}

func (b *bucket) walk(ctx context.Context, folder string) iter.Seq2[object, error] {
	return func(yield func(object, error) bool) {
		for info, err := range b.list(ctx, minio.ListObjectsOptions{Prefix: b.prefix + folder + "/", Recursive: true}) {
			if !yield(object{strings.TrimPrefix(info.Key, b.prefix), info.Size, info.LastModified}, err) {
				return
			}
		}
	}
}

func (b *bucket) folders(ctx context.Context, folder string) ([]string, error) {
	var names []string
	for o, err := range b.list(ctx, minio.ListObjectsOptions{Prefix: b.prefix + folder + "/"}) {
		if err != nil {
			return nil, err
		}
		if strings.HasSuffix(o.Key, "/") {
			names = append(names, path.Base(o.Key))
		}
	}
	slices.Sort(names)
	return names, nil
}
