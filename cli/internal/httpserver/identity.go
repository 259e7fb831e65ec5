package httpserver

import (
	"net/http"
	"strings"
	"unicode"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
)

// identityHeaders names the headers in which a single sign-on proxy passes the user. No other
// header is read, because the proxy might pass it on from the client.
type identityHeaders struct {
	user, groups string
	separator    string // between groups; any other character can be part of a group's name
}

const defaultSeparator = ","

func parseIdentityHeaders(c *cli.Context) (identityHeaders, error) {
	h := identityHeaders{user: c.String(flagUserHeader), groups: c.String(flagGroupsHeader), separator: c.String(flagGroupsSeparator)}
	if !c.IsSet(flagGroupsSeparator) { // belfry demo does not have the flag
		h.separator = defaultSeparator
	}
	switch {
	case h.groups != "" && h.user == "":
		return h, cmdutil.Usagef("--%s requires --%s; add the name of the header that holds the user", flagGroupsHeader, flagUserHeader)
	case c.IsSet(flagGroupsSeparator) && h.groups == "":
		return h, cmdutil.Usagef("--%s requires --%s; add the name of the header that holds the groups", flagGroupsSeparator, flagGroupsHeader)
	case len(h.separator) != 1 || !strings.ContainsFunc(h.separator, isSeparator):
		return h, cmdutil.Usagef("--%s: %q is not a separator; use one punctuation character or a space, such as '|' for authentik", flagGroupsSeparator, h.separator)
	}
	return h, nil
}

func isSeparator(r rune) bool {
	return r <= unicode.MaxASCII && (r == ' ' || unicode.IsPunct(r) || unicode.IsSymbol(r))
}

// identify returns the user of a request and the user's groups.
func (h identityHeaders) identify(r *http.Request) (name string, groups []string) {
	for _, value := range r.Header.Values(h.groups) {
		for group := range strings.SplitSeq(value, h.separator) {
			group = strings.TrimSpace(group)
			if group != "" {
				groups = append(groups, group)
			}
		}
	}
	return r.Header.Get(h.user), groups
}
