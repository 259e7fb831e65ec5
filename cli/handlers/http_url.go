package handlers

import (
	"net/url"
	"strings"

	"github.com/belfry-io/belfry/internal/base/httponce"
)

// A urlPart is the part of a URL in which a reference to a secret appears.
type urlPart int

const (
	partScheme urlPart = iota // the secret is the whole URL, or its beginning
	partUserInfo
	partHost
	partPath
	partQuery
	partFragment
)

// A urlSecret is one reference to a secret in a URL.
type urlSecret struct {
	value  string
	before string // the URL up to the reference, with the values of earlier secrets
	after  string // the rest of the URL, without its secrets
}

// fillURL is like fill for a URL. It cannot escape the secrets, because a secret may be a whole URL
// or be percent-encoded already. Instead it rejects a secret that would change the URL's structure.
func (k *runSecrets) fillURL(template string) (string, error) {
	var address string
	pieces := k.split("url", template)
	for i, p := range pieces {
		if p.secret != "" {
			s := urlSecret{value: p.text, before: address, after: literalText(pieces[i+1:])}
			if s.changesStructure() {
				return "", payloadError("secrets."+p.secret,
					"the secret has a character that would end its part of the URL, so the request was not sent",
					"percent-encode the special characters in the stored secret, for example / as %2F, ? as %3F, # as %23 and @ as %40")
			}
			k.inURL = append(k.inURL, s)
		}
		address += p.text
	}
	return address, nil
}

func literalText(pieces []piece) string {
	var b strings.Builder
	for _, p := range pieces {
		if p.secret == "" {
			b.WriteString(p.text)
		}
	}
	return b.String()
}

func (s urlSecret) part() urlPart {
	_, authority, hasScheme := strings.Cut(s.before, "://")
	switch {
	case strings.Contains(s.before, "#"):
		return partFragment
	case strings.Contains(s.before, "?"):
		return partQuery
	case !hasScheme:
		return partScheme
	case strings.Contains(authority, "/"):
		return partPath
	case strings.Contains(leadingAuthority(s.after), "@"):
		return partUserInfo
	}
	return partHost
}

// leadingAuthority returns text up to the first character that ends a URL's user info, host and port.
func leadingAuthority(text string) string {
	if end := strings.IndexAny(text, "/?#"); end >= 0 {
		return text[:end]
	}
	return text
}

// changesStructure reports whether the secret would move the surrounding text to another part of
// the URL, or would itself be cut by a fragment, which is never sent. A secret may span several
// parts if the surrounding text stays in place, as in https://example.com/${path_and_query}.
func (s urlSecret) changesStructure() bool {
	switch s.part() {
	case partScheme:
		return s.after != "" && strings.Contains(s.value, "#")
	case partUserInfo:
		return strings.ContainsAny(s.value, "/?#")
	case partHost:
		return s.displacesHost() || s.cutsPath()
	case partPath:
		return s.cutsPath()
	case partQuery:
		return strings.Contains(s.value, "#")
	case partFragment:
	}
	return false
}

// displacesHost reports whether the host name before the secret would become user info. Text that
// has a colon is not judged, because it can be a user name whose password and host are the secret.
func (s urlSecret) displacesHost() bool {
	host := s.before[strings.LastIndexAny(s.before, "/@")+1:]
	return host != "" && !strings.Contains(host, ":") && strings.Contains(leadingAuthority(s.value), "@")
}

func (s urlSecret) cutsPath() bool {
	return strings.Contains(s.value, "#") || strings.Contains(s.value, "?") && !s.mayStartQuery()
}

// mayStartQuery reports whether the text after the secret can follow a query.
func (s urlSecret) mayStartQuery() bool {
	return s.after == "" || s.after[0] == '&' || s.after[0] == '#'
}

// splitsAtHost reports whether the host or the port is only one of the secret's parts.
func (s urlSecret) splitsAtHost() bool {
	part := s.part()
	return (part == partScheme || part == partHost) && strings.IndexAny(s.value, ":@/?") > 0
}

// urlForms returns further strings to mask in the error of a request to address. An error shows a
// URL without its user info and query, and a dialer names the host and the port separately, so a
// secret that spans several parts does not appear in one piece.
func (k *runSecrets) urlForms(address string) []string {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return nil // no request is sent, and the error does not quote the URL
	}
	var forms []string
	for _, s := range k.inURL {
		part := s.part()
		isShown := part == partScheme || part == partHost || part == partPath
		if isShown && !strings.Contains(httponce.Display(u), s.value) {
			forms = append(forms, httponce.Display(u))
		}
		if !s.splitsAtHost() {
			continue
		}
		forms = append(forms, u.Hostname())
		if u.Port() != "" {
			forms = append(forms, ":"+u.Port())
		}
	}
	return atLeast(1, forms)
}

// schemelessURLs returns the secrets that are URLs without a scheme, each completed to a URL, so
// that their parts are masked like those of a whole URL.
func (k *runSecrets) schemelessURLs() []string {
	var urls []string
	for _, s := range k.inURL {
		if s.part() == partHost && s.splitsAtHost() {
			urls = append(urls, s.before+s.value)
		}
	}
	return urls
}
