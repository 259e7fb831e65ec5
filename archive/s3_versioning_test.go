package archive

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

// An unlistableBucket returns a version ID for each upload, but does not list versions.
type unlistableBucket struct {
	listStatus int
	versioning string // the configured status, or "denied"
	markers    bool   // deletions create delete markers

	listings atomic.Int64
}

func (b *unlistableBucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch query := r.URL.Query(); {
	case r.Method == http.MethodPut:
		w.Header().Set("X-Amz-Version-Id", "1")
	case query.Has("delete"):
		fmt.Fprintf(w, "<DeleteResult><Deleted><Key>a</Key><DeleteMarker>%t</DeleteMarker></Deleted></DeleteResult>", b.markers)
	case query.Has("versions"):
		b.listings.Add(1)
		w.WriteHeader(b.listStatus)
	case b.versioning == "denied":
		w.WriteHeader(http.StatusForbidden)
	default:
		fmt.Fprintf(w, "<VersioningConfiguration><Status>%s</Status></VersioningConfiguration>", b.versioning)
	}
}

func TestPurgeFailsOnlyIfVersionsMayRemain(t *testing.T) {
	for name, c := range map[string]struct {
		bucket *unlistableBucket
		fails  bool
	}{
		"no support":                     {&unlistableBucket{listStatus: 501}, false},
		"no support and few permissions": {&unlistableBucket{listStatus: 501, versioning: "denied"}, false},
		"never enabled":                  {&unlistableBucket{listStatus: 403}, false},
		"few permissions":                {&unlistableBucket{listStatus: 403, versioning: "denied"}, true},
		"suspended":                      {&unlistableBucket{listStatus: 403, versioning: "Suspended"}, true},
		"enabled":                        {&unlistableBucket{listStatus: 501, versioning: "Enabled"}, true},
		"delete markers":                 {&unlistableBucket{listStatus: 501, markers: true}, true},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(c.bucket)
			defer server.Close()
			a, err := openS3("s3://logs?region=auto&endpoint="+server.URL, &Options{AccessKey: "a", SecretKey: "b"})
			if err != nil {
				t.Fatal(err)
			}
			ctx := t.Context()
			for range 2 {
				if err := errors.Join(a.objects.put(ctx, "a", []byte("x")), a.objects.remove(ctx, []string{"a"})); err != nil {
					t.Fatal(err)
				}
				if err := a.purge(ctx); (err != nil) != c.fails {
					t.Errorf("the purge returned %v", err)
				}
			}
			if n := c.bucket.listings.Load(); !c.fails && n != 1 {
				t.Errorf("the versions were requested %d times, want once", n)
			}
		})
	}
}
