package browser

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/web"
)

const holidays = "BEGIN:VCALENDAR\r\nVERSION:2.0\r\nPRODID:x\r\nBEGIN:VEVENT\r\nUID:1\r\nDTSTAMP:20260101T000000Z\r\nDTSTART;VALUE=DATE:21891225\r\n" +
	"SUMMARY:Christmas\r\nEND:VEVENT\r\nEND:VCALENDAR\r\n"

// TestRelease_CalendarImport creates a calendar from a file and then adds dates manually.
func TestRelease_CalendarImport(t *testing.T) {
	t.Parallel()
	v := newVisitor(t, web.Options{})
	file := filepath.Join(t.TempDir(), "holidays.ics")
	if err := os.WriteFile(file, []byte(holidays), 0o600); err != nil {
		t.Fatal(err)
	}
	v.do("a new calendar", desktop(), navigate(v.base+"#/calendars"), see("No calendars yet"), click("[data-do=calendar]"), see("Or enter dates, one per line"))
	v.do("its file", typeIn("dialog [name=name]", "de"), chromedp.SetUploadFiles("dialog [name=file]", []string{file}), see("Next: Fri 25 Dec 2189 Christmas"))
	v.do("save it", click("dialog .main"), closed, see("Saved de"), see("not used by any job"))
	v.do("change it", click("[data-do=calendar][data-name=de]"), typeIn("dialog [name=text]", "2189-12-25 Christmas\n2189-12-28..2189-12-31 closed"), see("closed"), click("dialog .main"), closed)
	v.do("it is listed", see("Mon 28 Dec 2189 to Thu 31 Dec 2189 closed"))
	all, err := v.s.Calendars(t.Context())
	if err != nil || len(all) != 1 || len(all[0].Days) != 2 || all[0].Days[0] != (core.DayOff{Day: core.DayOf(2189, time.December, 25), Name: "Christmas"}) {
		t.Errorf("stored: %+v, %v", all, err)
	}
	v.checkScriptErrors()
}
