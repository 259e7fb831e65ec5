package cmdutil

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/backend"
)

// BareRaft is the value of --backend that selects the local Raft cluster on this machine.
const BareRaft = "raft"

// ClientURL converts a Raft member's URL to a client URL. It removes the parameters that apply only
// to a member, such as the data directory and listen address, so that commands can reuse a pod's
// URL. Other URLs are returned unchanged.
func ClientURL(address string) string {
	if !IsRaft(address) {
		return address
	}
	before, query, found := strings.Cut(address, "?")
	if !found {
		return address
	}
	values, err := url.ParseQuery(query)
	if err != nil {
		return address // opening the store will report the error
	}
	advertise, listen := values.Get("advertise"), values.Get("listen")
	memberOnly := []string{"dir", "listen", "advertise", "voter", "leave", "dead_after", "disk_timeout", "election", "memory_quota"}
	// The other parameters keep their text, because encoding would hide the "@" of a secret with a "?".
	kept := slices.DeleteFunc(strings.Split(query, "&"), func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		return pair == "" || slices.Contains(memberOnly, name)
	})
	if strings.HasSuffix(before, "://") || strings.HasSuffix(before, "@") { // a member's URL may omit the hosts
		before += cmp.Or(advertise, listen, "127.0.0.1:7000")
	}
	if len(kept) == 0 {
		return before
	}
	return before + "?" + strings.Join(kept, "&")
}

// IsRaft reports whether url selects the Raft backend.
func IsRaft(url string) bool {
	scheme, _, _ := strings.Cut(backend.Full(url), "://")
	return strings.EqualFold(scheme, "raft")
}

// isRaftMember reports whether address starts a Raft member, which has a data directory, rather than
// a client.
func isRaftMember(address string) bool {
	_, query, _ := strings.Cut(address, "?")
	values, _ := url.ParseQuery(query) // the valid parameters are returned despite an error
	return IsRaft(address) && values.Has("dir")
}

// IsMemory reports whether url selects the in-memory backend.
func IsMemory(url string) bool { return url == "memory" || strings.HasPrefix(url, "memory:") }
