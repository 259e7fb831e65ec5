package redis

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

func TestParseURL(t *testing.T) {
	s, err := ParseURL("rediss://pod:se%3Acret@example.org:7000/3?prefix=a:b&timeout=500ms&durability=aof&unsafe=role,run_id&pool_size=7&max_retries=5")
	if err != nil {
		t.Fatal(err)
	}
	o := s.clientOptions()
	if o.Addr != "example.org:7000" || o.DB != 3 || o.Username != "pod" || o.Password != "se:cret" || o.TLSConfig == nil || o.PoolSize != 7 {
		t.Errorf("options are %+v", o)
	}
	if s.readAttempts() != 6 || o.PipelinePoolSize != -1 || o.MaxRetries != -1 || o.ReadTimeout != 500*time.Millisecond+ackTimeout || o.DialTimeout != 2*time.Second || !o.ContextTimeoutEnabled {
		t.Errorf("the contract's options are %+v", o)
	}
	if s.Prefix != "a:b" || s.Durability != DurabilityAOF || !s.accepts("role") || !s.accepts("run_id") || s.accepts("maxmemory-policy") {
		t.Errorf("settings are %+v", s)
	}
	s, err = ParseURL("redis://localhost")
	if err != nil || s.Server.Addr != "localhost:6379" || s.Prefix != "belfry" || s.Timeout != 3*time.Second {
		t.Errorf("defaults are %+v, %v", s, err)
	}
	s, err = ParseURL("unix:///run/redis.sock?db=2&prefix=x")
	if err != nil || s.Server.Network != "unix" || s.Server.Addr != "/run/redis.sock" || s.Server.DB != 2 {
		t.Errorf("socket: %+v, %v", s.Server, err)
	}
}

func TestSocketURLWithPassword(t *testing.T) {
	s, err := ParseURL("unix://pod:secret@/run/redis.sock?db=2")
	if err != nil || s.Server.Addr != "/run/redis.sock" || s.Server.Password != "secret" {
		t.Errorf("settings are %+v, %v", s.Server, err)
	}
}

func TestSentinelPasswordIsNotQuoted(t *testing.T) {
	if _, err := ParseURL("redis+sentinel://s1?master=m&sentinel_password=one&leak"); !errors.Is(err, core.ErrInvalid) || strings.Contains(err.Error(), "leak") {
		t.Errorf("the error is %v", err)
	}
}

func TestParseURLRefuses(t *testing.T) {
	for _, u := range []string{
		"http://localhost", "redis://localhost?prefix=a{b}", "redis://localhost?prefix=a%00", "redis://localhost?prefix=" + strings.Repeat("x", 65),
		"redis://localhost?timeout=1ms", "redis://localhost?timeout=x", "redis://localhost?durability=most", "redis://localhost?unsafe=all",
		"redis://localhost?no_such=1", "redis://localhost?protocol=3", "redis://localhost?read_timeout=-1", "redis://localhost?dial_timeout=0", "redis://u:secret@local host", "redis://u:secret@localhost/x",
		"redis://u:/secret@a", "redis://u:1?secret@a", "redis://u:1#secret@a", "redis://u:%secret@a", "redis+sentinel://u:/secret@a?master=x",
	} {
		_, err := ParseURL(u)
		if !errors.Is(err, core.ErrInvalid) {
			t.Errorf("%s: %v", u, err)
		}
		if err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("the error tells the password: %v", err)
		}
	}
}

// TestOptionsOfTheClient checks that the go-redis URL options take effect. TestParseURLRefuses
// covers the unsupported options.
func TestOptionsOfTheClient(t *testing.T) {
	s, err := ParseURL("redis://localhost?timeout=2s&protocol=2&client_name=bells&max_retries=-1&min_retry_backoff=8ms&max_retry_backoff=20ms&dial_timeout=1s&" +
		"read_timeout=5&write_timeout=4s&pool_fifo=true&pool_size=3&pool_timeout=6s&min_idle_conns=1&max_idle_conns=2&max_active_conns=9&max_concurrent_dials=2&" +
		"pipeline_pool_size=4&pipeline_read_buffer_size=1000&pipeline_write_buffer_size=2000&conn_max_idle_time=7s&conn_max_lifetime=8s&conn_max_lifetime_jitter=1s&db=5")
	if err != nil {
		t.Fatal(err)
	}
	o := s.clientOptions()
	got := fmt.Sprint(o.Protocol, o.ClientName, o.DialTimeout, o.ReadTimeout, o.WriteTimeout, o.PoolFIFO, o.PoolSize, o.PoolTimeout, o.MinIdleConns, o.MaxIdleConns, o.MaxActiveConns,
		o.MaxConcurrentDials, o.PipelinePoolSize, o.PipelineReadBufferSize, o.PipelineWriteBufferSize, o.ConnMaxIdleTime, o.ConnMaxLifetime, o.ConnMaxLifetimeJitter, o.DB)
	if want := fmt.Sprint(2, "bells", time.Second, 5*time.Second+ackTimeout, 4*time.Second, true, 3, 6*time.Second, 1, 2, 9, 2, 4, 1000, 2000, 7*time.Second, 8*time.Second, time.Second, 5); got != want {
		t.Errorf("options are %s, want %s", got, want)
	}
	if s.readAttempts() != 1 || s.retryDelay(1) != 8*time.Millisecond || s.retryDelay(2) != 16*time.Millisecond || s.retryDelay(3) != 20*time.Millisecond {
		t.Errorf("reads are sent %d times, after %v and %v", s.readAttempts(), s.retryDelay(1), s.retryDelay(2))
	}
}
