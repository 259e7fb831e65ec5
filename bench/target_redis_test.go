package bench

import (
	"errors"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// TestRelease_ReadingsDoNotCountThemselves checks that consecutive readings of an idle server are equal,
// and that other traffic is counted to the byte.
func TestRelease_ReadingsDoNotCountThemselves(t *testing.T) {
	t.Parallel()
	server := proctest.StartRedis(t)
	s, err := openTarget(t.Context(), &Config{Address: server.URL("")}, "bench-x1", &Workload{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	client := clientOf(t, server)
	read := func() Reading {
		r, err := s.meter().Read(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	last := read()
	for range 3 {
		next := read()
		if d := next.minus(last); d.BytesIn != 0 || d.BytesOut != 0 || len(d.Commands) > 0 || d.commands() != 0 || d.Scripts != 0 {
			t.Errorf("a reading includes its own cost: %+v", d)
		}
		last = next
	}
	if err := client.Eval(t.Context(), "return redis.call('incr', KEYS[1])", []string{"a"}).Err(); err != nil {
		t.Fatal(err)
	}
	d := read().minus(last)
	in := "*4\r\n$4\r\neval\r\n$34\r\nreturn redis.call('incr', KEYS[1])\r\n$1\r\n1\r\n$1\r\na\r\n"
	if d.BytesIn != int64(len(in)) || d.BytesOut != int64(len(":1\r\n")) || d.Scripts != 1 || d.Commands["eval"] != 1 || d.Commands["incr"] != 1 || d.commands() != 2 {
		t.Errorf("%+v, want %d bytes in", d, len(in))
	}
}

func TestRelease_RedisAddress(t *testing.T) {
	t.Parallel()
	server := proctest.StartRedis(t)
	s, err := openTarget(t.Context(), &Config{Address: server.URL("prefix=mine&timeout=5s")}, "bench-x1", &Workload{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	if a := s.address(); !strings.Contains(a, "prefix=mine%3Abench-x1") || !strings.Contains(a, "timeout=5s") {
		t.Errorf("address %s", a)
	}
	for _, bad := range []string{server.URL("timeout=5"), server.URL("prefix=" + strings.Repeat("x", 60))} {
		if _, err := openTarget(t.Context(), &Config{Address: bad}, "bench-x1", &Workload{}); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("%s: %v", bad, err)
		}
	}
}

func TestParseRedisInfo(t *testing.T) {
	t.Parallel()
	sound := func() map[string]string {
		return map[string]string{
			"used_cpu_sys": "1.5", "used_cpu_user": "2", "used_cpu_sys_children": "0.25", "used_cpu_user_children": "0", "used_memory": "9",
			"total_net_input_bytes": "10", "total_net_output_bytes": "20", "cmdstat_get": "calls=3,usec=4,usec_per_call=1.33",
			"cmdstat_evalsha": "calls=2,usec=4", "cmdstat_info": "calls=9", "redis_version": "7",
		}
	}
	r, err := readingOf(sound())
	if err != nil || r.CPU != 3.75 || r.BytesIn != 10 || r.BytesOut != 20 || r.commands() != 5 || r.Scripts != 2 {
		t.Errorf("%+v, %v", r, err)
	}
	for _, name := range []string{"used_cpu_sys", "used_cpu_user_children", "total_net_input_bytes", "cmdstat_get"} {
		info := sound()
		info[name] = "some"
		if _, err := readingOf(info); err == nil {
			t.Errorf("an invalid value of %s was accepted", name)
		}
	}
}
