package handlers

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"html"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/belfry-io/belfry/internal/base/httponce"
)

const (
	// minFragment is the length of the shortest masked fragment of a secret. Masking a line such as
	// "}" would make output unreadable and protect nothing.
	minFragment = 4

	// minToken is the minimum length at which a URL path segment or query value is treated as a
	// credential.
	minToken = 8
)

// maskedForms returns the strings to mask: each secret and its fragments, in common encodings.
func maskedForms(secrets []string) []string {
	var forms []string
	for _, secret := range secrets {
		forms = append(forms, escapedForms(secret)...)
		derived := binaryForms(secret)
		for _, fragment := range fragments(secret) {
			if len(fragment) >= minFragment {
				derived = append(derived, escapedForms(fragment)...)
				derived = append(derived, binaryForms(fragment)...)
			}
		}
		forms = append(forms, atLeast(minFragment, derived)...)
	}
	slices.Sort(forms)
	return atLeast(1, slices.Compact(forms))
}

func atLeast(length int, list []string) []string {
	return slices.DeleteFunc(list, func(s string) bool { return len(s) < length })
}

// fragments returns the trimmed lines of a secret, and the parts into which a URL parser splits it.
func fragments(secret string) []string {
	parts := urlFragments(strings.TrimSpace(secret))
	for line := range strings.FieldsFuncSeq(secret, func(r rune) bool { return r == '\n' || r == '\r' }) {
		parts = append(parts, strings.TrimSpace(line))
	}
	return parts
}

// urlFragments splits a secret that is a URL or is inserted into a URL.
func urlFragments(secret string) []string {
	head, _, _ := strings.Cut(secret, "#")
	head, _, _ = strings.Cut(head, "?")
	decoded, _ := url.PathUnescape(head) // empty if it is not percent-encoded correctly
	parts := []string{head, decoded}
	u, err := url.Parse(secret)
	if err != nil || u.Host == "" {
		return parts
	}
	password, _ := u.User.Password()
	parts = append(parts, httponce.Display(u), password, u.User.String(), u.RawQuery)
	if u.Scheme != "http" && u.Scheme != "https" {
		return append(parts, u.Query().Get("password"))
	}
	// A webhook can have its credential in any part, including the host name.
	tokens := append(strings.Split(u.Path, "/"), u.User.Username(), u.Fragment)
	for _, values := range u.Query() {
		tokens = append(tokens, values...)
	}
	return slices.Concat(parts, []string{u.Hostname(), u.Path, u.EscapedPath()}, atLeast(minToken, tokens))
}

var percentEscape = regexp.MustCompile(`%[0-9A-F]{2}`)

// escapedForms returns s as it appears in plain text, Go, HTML, shell traces, JSON and URLs.
func escapedForms(s string) []string {
	quoted, json, query := strconv.Quote(s), escapeJSON(s), url.QueryEscape(s)
	forms := []string{
		s, quoted[1 : len(quoted)-1], html.EscapeString(s), strings.ReplaceAll(s, "'", `'\''`),
		json, unicodeEscaped(json, "<>&"), unicodeEscaped(json, ""), strings.ReplaceAll(unicodeEscaped(json, ""), "/", `\/`),
		strings.NewReplacer("<", `\u003c`, ">", `\u003e`, "&", `\u0026`).Replace(json),
	}
	for _, quotes := range [][2]string{{`"`, "'"}, {"&quot;", "&#x27;"}, {"&quot;", "&#39;"}, {"&quot;", "&#039;"}, {"&quot;", "&apos;"}} {
		forms = append(forms, strings.NewReplacer("&#34;", quotes[0], "&#39;", quotes[1]).Replace(html.EscapeString(s)))
	}
	for _, escaped := range []string{
		strings.NewReplacer("+", "%20", "%2F", "/").Replace(query),
		query, strings.ReplaceAll(query, "+", "%20"), url.PathEscape(s), (&url.URL{Path: s}).EscapedPath(), url.User(s).String(),
	} {
		forms = append(forms, escaped, percentEscape.ReplaceAllStringFunc(escaped, strings.ToLower))
	}
	return forms
}

// unicodeEscaped writes non-ASCII characters, and the characters in also, as JSON \u escapes.
func unicodeEscaped(s, also string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(s)) {
		if unit < utf8.RuneSelf && !strings.ContainsRune(also, rune(unit)) {
			b = append(b, byte(unit))
		} else {
			b = fmt.Appendf(b, `\u%04x`, unit)
		}
	}
	return string(b)
}

// binaryForms returns the hexadecimal and base64 encodings of s.
//
// Inside a longer base64 value, such as the user:password of basic authentication, s has three
// possible alignments. The form for each alignment contains only the characters that do not depend
// on the neighboring bytes.
func binaryForms(s string) []string {
	digits := hex.EncodeToString([]byte(s))
	forms := []string{digits, strings.ToUpper(digits)}
	for _, encoding := range []*base64.Encoding{base64.StdEncoding, base64.URLEncoding} {
		forms = append(forms, encoding.EncodeToString([]byte(s)))
		for offset := range 3 {
			text := encoding.EncodeToString(append(make([]byte, offset), s...))
			forms = append(forms, text[(offset*8+5)/6:(offset+len(s))*8/6])
		}
	}
	text := base64.StdEncoding.AppendEncode(nil, []byte(s))[:len(s)*8/6]
	for _, width := range []int{64, 76} { // the line lengths of openssl and base64(1)
		for line := range slices.Chunk(text, width) {
			forms = append(forms, string(line))
		}
	}
	return forms
}
