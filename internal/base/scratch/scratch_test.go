package scratch

import "testing"

func TestURL(t *testing.T) {
	for address, want := range map[string]string{
		"redis://localhost:6379/0":                  "redis://localhost:6379/0?unsafe=appendonly",
		"redis+sentinel://a,b?master=m&unsafe=role": "redis+sentinel://a,b?master=m&unsafe=role%2Cappendonly",
		"unix:///run/redis.sock":                    "unix:///run/redis.sock?unsafe=appendonly",
		"redis://:pass?word@localhost":              "redis://:pass?word@localhost",
		"etcd://localhost":                          "etcd://localhost",
		"memory":                                    "memory",
	} {
		if got := URL(address); got != want {
			t.Errorf("URL(%q) = %q, want %q", address, got, want)
		}
	}
}
