package archive

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/johannesboyne/gofakes3"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

func TestRelease_BucketWithObjectLockAndFewPermissions(t *testing.T) {
	s3 := startS3(t)
	s3.interceptWith(func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.Query().Has("location"):
			return refuse(w, http.StatusForbidden, "AccessDenied", "Access Denied")
		case r.Method == http.MethodPut && r.Header.Get("Content-MD5") == "":
			return refuse(w, http.StatusBadRequest, "InvalidRequest", "a checksum is required with Object Lock")
		}
		return false
	})
	c := start(t, proctest.BuildBelfry(t), "s3://logs/belfry?endpoint="+s3.endpoint)
	c.run("short", "echo kept", "--follow")
	c.await("deleted", "job", "delete", "short")
	c.await("kept", "job", "logs", "short", "--full")
}

func TestFailingArchiveIsReported(t *testing.T) {
	s3 := startS3(t)
	s3.interceptWith(func(w http.ResponseWriter, r *http.Request) bool {
		return r.Method == http.MethodPut && refuse(w, http.StatusForbidden, "AccessDenied", "no uploads today")
	})
	address := proctest.QuietAddr(t)
	c := start(t, proctest.BuildBelfry(t), s3.url, "--http", address)
	awaitPage := func(path, text string) {
		t.Helper()
		waitfor.Success(t, path+" has "+text, func() error {
			response, err := http.Get("http://" + address + path) //nolint:noctx // the pod is local
			if err != nil {
				return err
			}
			defer response.Body.Close()
			body, err := io.ReadAll(response.Body)
			if err == nil && !strings.Contains(string(body), text) {
				err = fmt.Errorf("it has %s", body)
			}
			return err
		})
	}
	c.await("severe: archive: it accepts no writes (pod worker, since ", "doctor")
	c.await("no uploads today", "doctor")
	awaitPage("/metrics", `belfry_archive_failing_pods{problem="upload"} 1`)
	awaitPage("/api/v1/overview", "it accepts no writes (pod worker, since ")
	c.await("[]", "archive", "list", "--output", "json")

	s3.intercept.Store(nil)
	awaitPage("/metrics", `belfry_archive_failing_pods{problem="upload"} 0`)
	if out, _ := c.command("doctor").CombinedOutput(); strings.Contains(string(out), "archive:") {
		t.Errorf("after the outage, doctor prints %s", out)
	}
	c.await(s3.url, "archive", "list")
}

// lockVersions responds to a request that deletes versions as a bucket with Object Lock does.
func lockVersions(w http.ResponseWriter, r *http.Request) bool {
	if !r.URL.Query().Has("delete") {
		return false
	}
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	var request gofakes3.DeleteRequest
	if xml.Unmarshal(body, &request) != nil || request.Objects[0].VersionID == "" {
		return false
	}
	fmt.Fprint(w, "<DeleteResult>")
	for _, o := range request.Objects {
		fmt.Fprintf(w, "<Error><Key>%s</Key><Code>AccessDenied</Code><Message>protected by object lock</Message></Error>", o.Key)
	}
	fmt.Fprint(w, "</DeleteResult>")
	return true
}

func TestRelease_ExpiryFreesVersionsOnceTheyAreUnlocked(t *testing.T) {
	const limit = 1_000_000
	s3 := startS3(t)
	check(t, s3.objects.SetVersioningConfiguration("logs", gofakes3.VersioningConfiguration{Status: gofakes3.VersioningEnabled}))
	var refused atomic.Int64
	s3.interceptWith(func(w http.ResponseWriter, r *http.Request) bool {
		locked := lockVersions(w, r)
		if locked {
			refused.Add(1)
		}
		return locked
	})
	c := start(t, proctest.BuildBelfry(t), s3.url, "--archive-max-size", "1MB")
	c.run("locked", "head -c 3000000 /dev/urandom")
	waitfor.Condition(t, "expiry has met the lock", func() bool { return refused.Load() > 0 })
	if _, markers := s3.stored(t); markers == 0 {
		t.Error("the locked objects are not marked as deleted")
	}

	s3.intercept.Store(nil)
	c.run("unlocked", "head -c 3000000 /dev/urandom", "--follow")
	waitfor.Success(t, "the versions are freed", func() error {
		if size, markers := s3.stored(t); size > limit || markers > 0 {
			return fmt.Errorf("the bucket has %d bytes and %d delete markers", size, markers)
		}
		return nil
	})
}
