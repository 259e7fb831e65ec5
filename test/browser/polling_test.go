package browser

import (
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
	"github.com/belfry-io/belfry/web"
)

// withoutFlush hides the methods Flush and Unwrap of the response, as many logging middlewares do.
func withoutFlush(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(struct{ http.ResponseWriter }{w}, r)
	})
}

// buffering accepts every Flush, but sends nothing before the response is complete, as some proxies do.
func buffering(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		buffer := httptest.NewRecorder()
		next.ServeHTTP(buffer, r)
		maps.Copy(w.Header(), buffer.Header())
		w.WriteHeader(buffer.Code)
		_, _ = buffer.Body.WriteTo(w) // the browser may have disconnected
	})
}

func withTimeout(next http.Handler) http.Handler { return http.TimeoutHandler(next, waitfor.Limit, "") }

// recordStatus collects every text of the connection status in window.statuses.
const recordStatus = `(() => {
	const live = document.getElementById("live");
	window.statuses = [live.textContent];
	new MutationObserver(() => statuses.push(live.textContent)).observe(live, { childList: true });
	return true;
})()`

// TestRelease_DashboardPollsWithoutStreams checks that the dashboard shows changes and live output if its event
// stream does not work, and that it says "disconnected" only while the server is down.
func TestRelease_DashboardPollsWithoutStreams(t *testing.T) {
	t.Parallel()
	abort := func(http.ResponseWriter) { panic(http.ErrAbortHandler) }
	badGateway := func(w http.ResponseWriter) { w.WriteHeader(http.StatusBadGateway) }
	loginPage := func(w http.ResponseWriter) { _, _ = io.WriteString(w, "<h1>Log in</h1>") }
	for name, test := range map[string]struct {
		middleware func(http.Handler) http.Handler
		outage     func(http.ResponseWriter)
	}{
		"no-flush":        {withoutFlush, abort},
		"timeout-handler": {withTimeout, loginPage},
		"buffering-proxy": {buffering, badGateway},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var down atomic.Bool
			v := visitBehind(t, memory.New(), web.Options{}, func(dashboard http.Handler) http.Handler {
				next := test.middleware(dashboard)
				return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if down.Load() {
						test.outage(w)
						return
					}
					next.ServeHTTP(w, r)
				})
			})
			v.put(hourly("copy", "long"))
			v.do("open the job", desktop(), navigate(v.base+"#/jobs/copy"), wait(recordStatus), see("Definition"))
			v.do("run it", click(`.head [data-do=run]`), see("Run copy now?"), click("dialog .main"), closed,
				see("Output so far"), see("copied <b>half</b> of it"))
			v.shot("polling-" + name)
			if evaluate[bool](v, `statuses.some(text => text.includes("disconnected"))`) {
				t.Errorf("the status was %q", evaluate[[]string](v, "statuses"))
			}

			down.Store(true)
			v.do("the server is down", see("disconnected since"), see("Definition"))
			v.shot("polling-down-" + name)
			if err := v.s.Pause(t.Context(), "copy", "during the outage", time.Time{}); err != nil {
				t.Fatal(err)
			}
			down.Store(false)
			v.do("the server is back", see("during the outage"), wait(`document.getElementById("live").textContent === "live"`))
			v.checkScriptErrors()
		})
	}
}

// TestRelease_DashboardReturnsToStreaming checks that polling after a broken stream is temporary.
func TestRelease_DashboardReturnsToStreaming(t *testing.T) {
	t.Parallel()
	var streams atomic.Int32
	v := visitBehind(t, memory.New(), web.Options{}, func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Accept") == "text/event-stream" && streams.Add(1) == 1 {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			next.ServeHTTP(w, r)
		})
	})
	v.put(hourly("copy", "work"))
	v.do("poll", desktop(), navigate(v.base+"#/jobs/copy"), see("Definition"))
	v.do("a minute later", wait(`(() => {
		const now = performance.now.bind(performance);
		performance.now = () => now() + 60_000;
		return true;
	})()`))
	waitfor.Condition(t, "the page opens another stream", func() bool { return streams.Load() > 1 })
	v.checkScriptErrors()
}
