package textutil

import "testing"

func FuzzParseSize(f *testing.F) {
	for text, want := range map[string]int64{"10GB": 1e10, "1.5 GiB": 3 << 29, "999999TiB": 999999 << 40, "10": 0, "-1GB": 0, "1e9MB": 0, "": 0} {
		if got := ParseSize(text); got != want {
			f.Errorf("%q is %d bytes, want %d", text, got, want)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got := ParseSize(text); got < 0 {
			t.Errorf("%q overflows to %d", text, got)
		}
	})
}
