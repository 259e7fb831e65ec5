package handlers

import (
	"net/url"
	"slices"
	"strings"
)

// This file decides which of the pod's variables are secret. Programs do not inherit them, and their
// values are masked, because a program can also find a value elsewhere, such as in the file that
// defines the variable.

// ownPrefix starts the names of belfry's own variables, which can hold passwords and tokens.
const ownPrefix = "BELFRY_"

// withholds reports whether programs must not inherit a variable.
func (s *Secrets) withholds(name string) bool {
	switch {
	case strings.HasPrefix(name, ownPrefix):
		return true
	case s == nil, strings.EqualFold(name, "PATH"), name == "HOME": // programs need both, even with "env:*"; Windows has "Path"
		return false
	}
	return s.allows(fromEnv+name) || slices.Contains(s.Credentials, name)
}

// maskedVariables returns the strings to mask in every run, whichever secrets its payload names.
func (s *Secrets) maskedVariables() (forms []string) {
	for _, kv := range s.Environ {
		name, value, _ := strings.Cut(kv, "=")
		switch {
		case strings.HasSuffix(strings.ToUpper(name), "_PROXY") && !s.withholds(name):
			forms = append(forms, credentialForms(proxyUser(value))...)
		case !s.withholds(name):
		case s.allows(fromEnv+name) && len(value) >= minFragment:
			forms = append(forms, maskedForms([]string{value})...)
		case slices.Contains(s.Credentials, name):
			forms = append(forms, credentialForms(value)...)
		}
	}
	return forms
}

// credentialForms returns the encodings of a whole value. It omits short values and the parts of a
// URL, because a mail user or a webhook's host also occurs in the ordinary output of unrelated jobs.
func credentialForms(value string) []string {
	if len(value) < minToken {
		return nil
	}
	return slices.Concat(escapedForms(value), atLeast(minToken, binaryForms(value)))
}

// proxyUser returns the user and the password in a proxy's address, or "" if it has no password.
// Programs inherit the address, because they could not reach the network without it.
func proxyUser(address string) string {
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	if _, hasPassword := u.User.Password(); !hasPassword {
		return ""
	}
	_, authority, _ := strings.Cut(address, "://")
	return authority[:strings.LastIndex(authority, "@")]
}
