package browser

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/chromedp"
)

func TestRelease_LogPageFollowsRedrawnLines(t *testing.T) {
	t.Parallel()
	frame := func(state string) string {
		var b strings.Builder
		for i := range 57 {
			fmt.Fprintf(&b, " Container shop-%02d  \x1b[32m%s\x1b[0m\x1b[K\n", i+1, state)
		}
		return b.String()
	}
	shows := func(state string) step {
		return wait(`(rows => rows.length === 57 && rows.every(row => row.textContent.endsWith("` + state + `")))([...document.querySelectorAll("#lines > div")])`)
	}
	parts := make(chan string, 1)
	v, _ := visitRuns(t, 1, func(out io.Writer) {
		for part := range parts {
			fmt.Fprint(out, part)
		}
	})
	end := sync.OnceFunc(func() { close(parts) })
	defer end()
	parts <- frame("Creating")
	v.do("the first frame", chromedp.EmulateViewport(390, 844), navigate(v.base+"#/log/team~export"), shows("Creating"))
	parts <- strings.Repeat("\x1b[57A"+frame("Starting"), 80)
	v.do("a later frame", shows("Starting"), see("57 lines"))
	v.shot("log-redraw-phone")
	v.do("search", desktop(), typeIn("#seek input", "30  starting"), click("#seek button"), see("1 matching line"))
	v.shot("log-redraw")
	parts <- "\x1b[57A" + frame("Up")
	end()
	v.do("the match is overwritten", see("No matching lines"), wait(`!document.getElementById("lines")`))
	v.checkScriptErrors()
}
