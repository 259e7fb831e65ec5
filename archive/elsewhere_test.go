package archive

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestDashboardIsPublishedUntilItsPodDropsIt(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{Host: "db-7", Dashboard: "https://db-7.example/belfry/"})
		want := func(text string) {
			t.Helper()
			time.Sleep(65 * time.Second)
			check(t, os.RemoveAll(filepath.Join(f.url, markerFolder)))
			q := LogQuery{Job: "mail~a/it's", Fire: time.Unix(0, 0), Attempt: 2, Pod: "p"}
			if _, err := NewFinder(f.store, nil).Log(t.Context(), q); !errors.Is(err, ErrElsewhere) || !strings.Contains(err.Error(), text) {
				t.Errorf("got %v, want %s", err, text)
			}
		}
		const link = "open https://db-7.example/belfry/#/log/mail%2Ca~it%27s?attempt=2&fire=1970-01-01T00%3A00%3A00Z or "
		want(link + `run "belfry job logs --full --run 1970-01-01T00:00:00Z --attempt 2 'mail~a/it'\''s'" there`)
		f.stop()
		f.withPod(t, "other", WriterOptions{Host: "db-7"})
		want(link)
		f.withPod(t, "p", WriterOptions{Host: "db-7"})
		want("--http-url")
	})
}

func TestHostsOfALog(t *testing.T) {
	t.Parallel()
	p := published{nearPods: []string{"here", "p1"}}
	for i := range maxListedHosts + 1 {
		p.far = append(p.far, location{Host: fmt.Sprint("h", i), Pods: []string{fmt.Sprint("p", i)}})
	}
	for pod, want := range map[string]string{"p100": "1 true", "p1": "1 false", "here": "0 false", "": "100 false"} {
		if e := p.elsewhere(LogQuery{Pod: pod}); fmt.Sprint(len(e.Hosts), e.Certain) != want {
			t.Errorf("pod %q: got %v, want %s", pod, e, want)
		}
	}
}

func TestOnlyWebAddressesBecomeLinks(t *testing.T) {
	t.Parallel()
	longest := "http://a/" + strings.Repeat("x", maxDashboard-9)
	for address, want := range map[string]bool{
		longest: true, longest + "x": false, "": false, "a:8080": false, "//a": false, "http://:80": false, "javascript://a/%0Ax": false,
		"http://u:p@a": false, "http://a?x": false, "http://a#": false, "http://a/\x1b[A": false, "http://a/\u202e": false,
	} {
		p := published{far: []location{{Dashboard: address}}}
		if got := p.elsewhere(LogQuery{}).Hosts[0].URL; (got != "") != want {
			t.Errorf("%q became %q", address, got)
		}
	}
}

func TestMovedDirectoryIsReported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startPod(t, WriterOptions{})
		time.Sleep(time.Second)
		f.stop()
		check(t, os.Rename(f.url, filepath.Join(t.TempDir(), "moved")))
		_, err := NewFinder(f.store, nil).Log(t.Context(), LogQuery{Job: "a", Pod: "p"})
		if !errors.Is(err, ErrNoLog) || !strings.Contains(err.Error(), "restore the directory") {
			t.Errorf("got %v", err)
		}
	})
}
