package archive

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/belfry-io/belfry/archive"
)

// An s3Server is a local S3 server with the bucket "logs".
type s3Server struct {
	url      string // of an archive
	endpoint string
	objects  *s3mem.Backend

	requests atomic.Int64
	latency  atomic.Int64 // nanoseconds

	// intercept may respond to a request instead of the server, and then returns true.
	intercept atomic.Pointer[func(http.ResponseWriter, *http.Request) bool]
}

func keys() *archive.Options {
	return &archive.Options{AccessKey: "test-key", SecretKey: "test-secret"}
}

// startS3 starts an S3 server, and puts its keys into the environment.
func startS3(t *testing.T) *s3Server {
	t.Helper()
	s := &s3Server{objects: s3mem.New()}
	check(t, s.objects.CreateBucket("logs"))
	s3 := gofakes3.New(s.objects).Server()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.requests.Add(1)
		<-time.After(time.Duration(s.latency.Load()))
		intercept := s.intercept.Load()
		if intercept == nil || !(*intercept)(w, r) {
			s3.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	t.Setenv("BELFRY_ARCHIVE_ACCESS_KEY", keys().AccessKey)
	t.Setenv("BELFRY_ARCHIVE_SECRET_KEY", keys().SecretKey)
	s.endpoint = server.URL
	s.url = "s3://logs/belfry?region=us-east-1&endpoint=" + server.URL
	return s
}

func (s *s3Server) interceptWith(f func(http.ResponseWriter, *http.Request) bool) {
	s.intercept.Store(&f)
}

// refuse responds with an S3 error.
func refuse(w http.ResponseWriter, status int, code, message string) bool {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
	return true
}

// stored returns the bytes of all versions in the bucket, and the number of delete markers.
func (s *s3Server) stored(t *testing.T) (size int64, markers int) {
	t.Helper()
	list, err := s.objects.ListBucketVersions("logs", nil, nil)
	check(t, err)
	for _, item := range list.Versions {
		if version, ok := item.(*gofakes3.Version); ok {
			size += version.Size
		} else {
			markers++
		}
	}
	return size, markers
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
