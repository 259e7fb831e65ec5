package daysoff

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

// widen encodes text, which has no surrogate pairs, as UTF-16 or UTF-32.
func widen(text string, bits int, order binary.AppendByteOrder) string {
	var b []byte
	for _, r := range text {
		if bits == 16 {
			b = order.AppendUint16(b, uint16(r))
		} else {
			b = order.AppendUint32(b, uint32(r))
		}
	}
	return string(b)
}

func TestUnicodeEncodingsGiveAllDatesOrNameTheCause(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"2026-12-24 Heiligabend\r\n2026-12-25 Noël\r\n2026-12-26\r\n",
		"# ours\r2026-12-24\r2026-12-25 Noël\r2026-12-26",
		"Datum;Name\n24.12.2026;Heiligabend\n25.12.2026;Noël\n26.12.2026;\n",
		calendar("DTSTART:20261224") + calendar("DTSTART:20261225") + calendar("DTSTART:20261226"),
	} {
		want := read(text)
		if strings.Count(want, "2026-12-2") != 3 {
			t.Fatalf("%q gives %s", text, want)
		}
		for _, order := range []binary.AppendByteOrder{binary.LittleEndian, binary.BigEndian} {
			if got := read(widen("\ufeff"+text, 16, order)); got != want {
				t.Errorf("%q in UTF-16, %v: %s, want %s", text, order, got, want)
			}
			for name, data := range map[string]string{
				"UTF-16 without a mark": widen(text, 16, order),
				"UTF-32":                widen("\ufeff"+text, 32, order),
				"UTF-32 without a mark": widen(text, 32, order),
				"UTF-8, then UTF-16":    text + widen("\ufeff"+text, 16, order),
			} {
				if got := read(data); !strings.Contains(got, "has a NUL character, as in UTF-32, in UTF-16") {
					t.Errorf("%q in %s, %v: %s", text, name, order, got)
				}
			}
		}
	}
}

func TestExcelTablesGiveTheirDatesWhateverBytesTheNamesHave(t *testing.T) {
	t.Parallel()
	names := []string{"\x8c\xb3\x92\x55", "\x83\x7c\x83\x5c", "\xd4\xaa\xb5\xa9"} // Shift JIS and GBK
	for b := 0x80; b <= 0xff; b++ {
		names = append(names, string([]byte{byte(b)}), string([]byte{'N', 'o', byte(b), 'l'}))
	}
	for _, name := range names {
		for _, layout := range []string{
			"Datum;Name\r\n24.12.2026;%s\r\n25.12.2026;%[1]s\r\n",
			"%s,2026-12-24\r\n\"%[1]s\",2026-12-25\r\n",
			"2026-12-24 %s\r\n2026-12-25\t%[1]s",
		} {
			text := fmt.Sprintf(layout, name)
			f, err := Read(t.Context(), "file", strings.NewReader(text), Options{Now: today})
			if err != nil {
				t.Fatalf("%q: %v", text, err)
			}
			if len(f.Days) != 2 || Span(f.Days[0]) != "2026-12-24" || Span(f.Days[1]) != "2026-12-25" ||
				!utf8.ValidString(f.Days[0].Name) || !strings.Contains(fmt.Sprint(f.Warnings), "not UTF-8") {
				t.Fatalf("%q: %+v", text, f)
			}
		}
	}
}

func TestInvalidBytesNeverChangeTheDates(t *testing.T) {
	t.Parallel()
	var everyDay strings.Builder // a flag in GBK marks the holidays
	for day := range 31 {
		fmt.Fprintf(&everyDay, "%s,%s\n", today.AddDate(0, 0, day).Format(time.DateOnly), []string{"\xca\xc7", "\xb7\xf1"}[day%2])
	}
	for text, options := range map[string]Options{
		"2026-12-24 \x96 2026-12-26\n":        {},
		"2026-12-24 \x96 26.12.\n":            {},
		"2026-12-24 \xa0to 2026-12-26\n":      {},
		"2026-12-24\x962026-12-26 Closed\n":   {},
		"2026-12-24\xa0;2026-12-26;Closed\n":  {},
		"2026-12-01;2026-12-24\x962026-12-26": {},
		"Date,Name\n2026-12-24\xa0,Closed\n":  {},
		"2026-12-25 No\xebl\n2026-12-26 B\n":  {Include: []string{"Noël", "B"}},
		"2026-12-25 No\xebl\n":                {Exclude: []string{"Noël"}},
		everyDay.String():                     {},
	} {
		options.Now = today
		if _, err := Read(t.Context(), "file", strings.NewReader(text), options); !strings.Contains(fmt.Sprint(err), "is not UTF-8; save the file as UTF-8") {
			t.Errorf("%.40q: %v", text, err)
		}
	}
	if _, err := Read(t.Context(), "file", strings.NewReader("2026-12-25 No\xebl\n"), Options{Now: today, Exclude: []string{"Noël"}}); !strings.Contains(fmt.Sprint(err), "a filter") {
		t.Errorf("the error does not name the filter: %v", err)
	}
	if got := read("Start\xa0date;End\xa0date\n2026-12-24;2026-12-26\n"); got != "2026-12-24..2026-12-26\n" {
		t.Errorf("titles with invalid spaces: %s", got)
	}
}
