package backend

import (
	"slices"
	"strings"

	"github.com/belfry-io/belfry/backend/internal/storeurl"
)

// Redact masks the secrets in a URL so that it can appear in logs and errors. It masks the password,
// a user name without a password, and the value of every query option that is not known to be safe.
// If the URL is so malformed that the password could be anywhere, only the scheme remains.
func Redact(address string) string { return storeurl.Redact(address) }

// hasPasswordOption reports whether a URL passes a password as a query option, which some other
// programs accept.
func hasPasswordOption(address string) bool {
	_, query, _ := strings.Cut(address, "?")
	for pair := range strings.SplitSeq(query, "&") {
		name, _, _ := strings.Cut(pair, "=")
		if slices.Contains([]string{"password", "passwd", "pass", "pwd"}, strings.ToLower(name)) {
			return true
		}
	}
	return false
}
