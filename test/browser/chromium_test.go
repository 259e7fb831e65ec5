package browser

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// chromium is the browser that all tests share, because starting it costs more than most tests.
var chromium struct {
	start sync.Once
	ctx   context.Context
	err   error
	stop  func() // nil if no test has needed the browser
}

func TestMain(m *testing.M) {
	// Chromium aborts its pending requests with ERR_NETWORK_CHANGED when any interface gains or loses an
	// address, as happens whenever another test starts a container.
	if err := proctest.IsolateNetwork(); err != nil {
		fmt.Fprintln(os.Stderr, "cannot isolate the browser's network:", err)
		os.Exit(1)
	}
	m.Run()
	if chromium.stop != nil {
		chromium.stop()
	}
}

// findBrowser returns the path of Chromium. If Chromium is missing, it skips the test, or fails it
// if BELFRY_REQUIRE includes "browser".
func findBrowser(t *testing.T) string {
	t.Helper()
	proctest.SkipIfShort(t, "runs Chromium")
	// The headless shell comes first, because the tests need less than half the CPU time with it.
	for _, name := range []string{"chromium-headless-shell", "chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	proctest.Missing(t, "browser", "Chromium is not on the PATH; ./setup.sh --ci installs it")
	return ""
}

func startChromium(path string) {
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.NoSandbox, chromedp.DisableGPU,
		chromedp.WSURLReadTimeout(waitfor.Limit), chromedp.Env("LANGUAGE=en_GB", "LC_ALL=en_GB.UTF-8", "TZ=UTC"),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")) // blocks requests to any other host
	allocated, free := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, closeBrowser := chromedp.NewContext(allocated)
	chromium.ctx = ctx //nolint:fatcontext // this runs once, and the context is not nested again
	chromium.err = chromedp.Do(ctx)
	chromium.stop = func() { closeBrowser(); free() }
}

// newWindow opens a window with its own cookies and storage, and closes it when the test ends.
func newWindow(t *testing.T) context.Context {
	t.Helper()
	path := findBrowser(t)
	chromium.start.Do(func() { startChromium(path) })
	if chromium.err != nil {
		t.Fatalf("start the browser: %v", chromium.err)
	}
	ctx, closeWindow := chromedp.NewContext(chromium.ctx, chromedp.WithNewBrowserContext())
	t.Cleanup(closeWindow)
	// The first call opens the window, which would close when a shorter context ends.
	if err := chromedp.Do(ctx); err != nil {
		t.Fatalf("open a window: %v", err)
	}
	return ctx
}
