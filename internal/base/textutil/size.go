package textutil

import (
	"regexp"
	"strconv"
)

var sizeSyntax = regexp.MustCompile(`^(\d{1,6}(?:\.\d+)?) ?([MGT]i?B)$`)

// ParseSize returns the number of bytes in a size such as 1.5GB, or 0 if text is not a size.
func ParseSize(text string) int64 {
	m := sizeSyntax.FindStringSubmatch(text)
	if m == nil {
		return 0
	}
	n, _ := strconv.ParseFloat(m[1], 64) // the pattern matches only numbers
	return int64(n * map[string]float64{"MB": 1e6, "GB": 1e9, "TB": 1e12, "MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40}[m[2]])
}
