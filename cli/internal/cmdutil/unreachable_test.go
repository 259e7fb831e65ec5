package cmdutil

import (
	"strings"
	"syscall"
	"testing"
)

func TestRefusedConnectionNamesTheRemedy(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"raft://a:1,b:2?dir=/d":               "start the other members",
		"raft://:s@a:1?timeout=1s&dir=/d":     "start the other members",
		"raft://a:1":                          "start the cluster's members",
		"raft://a:1?secret_file=/dir=/secret": "start the cluster's members",
		"redis://h?dir=/d":                    "start the server",
	} {
		if got := NewUnreachableError(address, syscall.ECONNREFUSED).Error(); !strings.Contains(got, want) {
			t.Errorf("%s: %q lacks %q", address, got, want)
		}
	}
}
