package browser

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/chromedp"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
	"github.com/belfry-io/belfry/web"
)

// TestRelease_SessionBelongsToOnePort signs in on two ports of one host. Streams and downloads must work
// with the session key, and the browser's cookies must not work without it.
func TestRelease_SessionBelongsToOnePort(t *testing.T) {
	t.Parallel()
	const token, output = "a-long-token", "exported\n"
	logs := new(watchedArchive)
	v, archived := visitWatchedRuns(t, 1, logs, func(out io.Writer) error {
		_, err := io.WriteString(out, output)
		return err
	})
	archived()
	var ports [2]string
	for i := range ports {
		server := httptest.NewUnstartedServer(web.Handler(v.s, &web.Options{Token: token, Archive: logs, Logger: slog.New(slog.DiscardHandler)}))
		server.Config.BaseContext = func(net.Listener) context.Context { return t.Context() }
		server.Start()
		t.Cleanup(server.Close)
		ports[i] = server.URL + "/"
		v.do("sign in", desktop(), navigate(ports[i]), see("Sign in"), typeIn("dialog [name=token]", token), click("dialog .main"),
			signedInAs("Shared tokenSign out"))
	}
	v.do("the first port is still signed in", navigate(ports[0]+"#/jobs/team~export"), see("Definition"))
	if status := evaluate[int](v, `fetch("api/v1/jobs").then(r => r.status)`); status != http.StatusUnauthorized {
		t.Errorf("the cookies alone get status %d", status)
	}

	const polled = `import("./follow.js").then(m => new Promise(done => {
		const source = m.follow("jobs", { state() {}, alive(polled) { source.close(); done(polled); } });
	}))`
	// A slow stream falls back to polling for a while, so each attempt loads the page again.
	waitfor.Condition(t, "an event stream works", func() bool {
		v.do("the second port", navigate(ports[1]), signedInAs("Shared tokenSign out"))
		v.do("the first port", navigate(ports[0]+"#/jobs/team~export"), see("Definition"))
		return !evaluate[bool](v, polled)
	})

	dir := t.TempDir()
	v.must(chromedp.CallBrowser(v.ctx, cdpbrowser.SetDownloadBehavior, cdpbrowser.SetDownloadBehaviorParams{
		Behavior: cdpbrowser.SetDownloadBehaviorBehaviorAllow, BrowserContextID: chromedp.FromContext(v.ctx).BrowserContextID, DownloadPath: dir,
	}))
	v.do("download the log", navigate(ports[0]+"#/log/team~export"), click("[data-do=download]"))
	waitfor.Condition(t, "the log is saved", func() bool {
		files, err := filepath.Glob(filepath.Join(dir, "team_export-*-1.log"))
		if err != nil || len(files) != 1 {
			return false
		}
		saved, err := os.ReadFile(files[0])
		return err == nil && string(saved) == output
	})
	v.checkScriptErrors()
}
