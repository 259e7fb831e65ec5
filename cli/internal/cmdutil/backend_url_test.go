package cmdutil

import "testing"

// TestClientURL checks that member-only parameters are removed from a pod's URL.
func TestClientURL(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"redis://h?dir=/d":                          "redis://h?dir=/d",
		"raft://a:1,b:2":                            "raft://a:1,b:2",
		"raft://a:1,b:2?dir=/d&voter=false":         "raft://a:1,b:2",
		"raft://:s@a:1?dir=/d&timeout=1s&leave=no":  "raft://:s@a:1?timeout=1s",
		"raft://a:1?secret_file=/s&election=1s":     "raft://a:1?secret_file=/s",
		"raft://:a@b?c=d@h?dir=/d":                  "raft://:a@b?c=d@h?dir=/d",
		"raft://?dir=/d":                            "raft://127.0.0.1:7000",
		"raft://?dir=/d&listen=127.0.0.1:9":         "raft://127.0.0.1:9",
		"raft://:s@?dir=/d&listen=:9&advertise=h:1": "raft://:s@h:1",
		"raft://a?%zz":                              "raft://a?%zz",
		BareRaft:                                    BareRaft,
	} {
		if got := ClientURL(address); got != want {
			t.Errorf("%s: %s, want %s", address, got, want)
		}
	}
}
