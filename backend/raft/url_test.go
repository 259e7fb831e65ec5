package raft

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// testSecret contains characters that must be escaped in a URL.
const testSecret = "c2Vj/mV0?Zm9y#dGVz@dHM:b25seQ%="

const escapedSecret = "c2Vj%2FmV0%3FZm9y%23dGVz@dHM:b25seQ%25%3D"

func TestParseURL(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte(testSecret+"x\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := ParseURL("raft://:" + escapedSecret + "x@a:7001,b,[::1]:7002,[fe80::1]?dir=/var/lib/x@y&listen=:7001&advertise=a:7001&voter=false&leave=false" +
		"&dead_after=2m&disk_timeout=5s&election=1s&timeout=2s")
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(s.Hosts, []string{"a:7001", "b:7000", "[::1]:7002", "[fe80::1]:7000"}) || s.Secret != testSecret+"x" {
		t.Errorf("hosts %q, secret %q", s.Hosts, s.Secret)
	}
	if s.Dir != "/var/lib/x@y" || s.Listen != ":7001" || s.Advertise != "a:7001" || !s.NonVoter || !s.Stay {
		t.Errorf("settings are %+v", s)
	}
	if s.Dead != 2*time.Minute || s.Disk != 5*time.Second || s.Election != time.Second || s.Timeout != 2*time.Second {
		t.Errorf("times are %v %v %v %v", s.Dead, s.Disk, s.Election, s.Timeout)
	}
	s, err = ParseURL("RAFT://a?secret_file=" + file + "&second_secret_file=" + file)
	if err != nil || s.SecondSecret != s.Secret || s.Secret != testSecret+"x" || s.Dir != "" || s.Hosts[0] != "a:7000" {
		t.Errorf("a client is %+v, %v", s, err)
	}
	if s.Dead != time.Minute || s.Disk != 10*time.Second || s.Election != 500*time.Millisecond || s.Timeout != 3*time.Second || s.NonVoter || s.Stay {
		t.Errorf("defaults are %+v", s)
	}
	for _, rawURL := range []string{"raft://?dir=x", "raft:///?dir=x", "raft://127.0.0.1?dir=x", "raft://127.0.0.1:7000?dir=x&leave=true&voter=true"} {
		s, err := ParseURL(rawURL)
		if err != nil || !slices.Equal(s.Hosts, []string{"127.0.0.1:7000"}) || s.Listen != "127.0.0.1:7000" || s.Advertise != "127.0.0.1:7000" {
			t.Errorf("%s: alone is %+v, %v", rawURL, s, err)
		}
	}
}

func TestParseURLRefuses(t *testing.T) {
	dir := t.TempDir()
	empty, short := filepath.Join(dir, "empty"), filepath.Join(dir, "short")
	for name, text := range map[string]string{empty: "\n", short: "c2Vj"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	good := ":" + escapedSecret + "x@"
	for _, tc := range []struct{ url, field, want string }{
		{"redis://a", "scheme", "raft://"},
		{"raft:a", "scheme", "raft://"},
		{"raft://", "hosts", "a client needs the address"},
		{"raft://a,", "hosts", "not a valid address"},
		{"raft://a,,b", "hosts", "not a valid address"},
		{"raft://a:7000:1", "hosts", "brackets"},
		{"raft://::1", "hosts", "brackets"},
		{"raft://[::1", "hosts", "brackets"},
		{"raft://a:x", "hosts", "not a valid address"},
		{"raft://a:65536", "hosts", "not a valid address"},
		{"raft://a b", "hosts", "not a valid address"},
		{"raft://a:0", "hosts", "not a reachable address"},
		{"raft://0.0.0.0:7000", "hosts", "not a reachable address"},
		{"raft://a,a:7000", "hosts", "twice"},
		{"raft://a/x", "hosts", "unexpected text in or after the host list"},
		{"raft://a#x", "hosts", "unexpected text in or after the host list"},
		{"raft://a?memory_quota=1GiB", "memory_quota", "applies only to members"},
		{"raft://?dir=d&memory_quota=12", "memory_quota", "is not a size"},
		{"raft://?dir=d&memory_quota=0.5MB", "memory_quota", "at least 1MB"},
		{"raft://a?x=1", "x", "valid parameters are advertise, dead_after, dir, disk_timeout, election, leave, listen, memory_quota, second_secret_file, secret_file, timeout, tls_ca, tls_cert, tls_key, tls_server_name, voter"},
		{"raft://a?timeout=1s&timeout=1s", "timeout", "twice"},
		{"raft://a?timeout=", "timeout", "no value"},
		{"raft://a?timeout=x", "timeout", "500ms"},
		{"raft://a?timeout=-1s", "timeout", "500ms"},
		{"raft://a?timeout=1ms", "timeout", "100ms to 1m"},
		{"raft://?dir=x&election=50ms", "election", "100ms to 10s"},
		{"raft://?dir=x&election=11s", "election", "100ms to 10s"},
		{"raft://?dir=x&election=10s&dead_after=20s", "dead_after", "40s"},
		{"raft://?dir=x&voter=no", "voter", "voter=false"},
		{"raft://a?%zz", "query", "malformed"},
		{"raft://a?listen=:1", "listen", "dir=PATH"},
		{"raft://a?voter=true", "voter", "dir=PATH"},
		{"raft://a?election=1s", "election", "dir=PATH"},
		{"raft://" + escapedSecret + "@a", "user", "a colon before the secret"},
		{"raft://x:" + escapedSecret + "@a", "user", "a colon before the secret"},
		{"raft://:%zz" + escapedSecret + "@a", "secret", "%25"},
		{"raft://:c2Vj@a", "secret", "openssl rand -hex 32"},
		{"raft://:" + testSecret + "@a", "hosts", "%2F"},
		{"raft://:c2Vj?mV0Zm9ydGVzdHMb25seQ%25%3D@a?dir=x", "hosts", "%3F"},
		{"raft://:c2Vj#mV0Zm9ydGVzdHMb25seQ%25%3D@a?dir=x", "hosts", "%23"},
		{"raft://a?secret_file=" + dir + "/none", "secret_file", "openssl rand -hex 32"},
		{"raft://a?second_secret_file=" + short, "second_secret_file", "no first one"},
		{"raft://" + good + "a?second_secret_file=" + short, "second_secret_file", "4 bytes"},
		{"raft://" + good + "a?second_secret_file=" + empty, "second_secret_file", "empty"},
		{"raft://a?secret_file=" + empty, "secret_file", "empty"},
		{"raft://a?secret_file=" + short, "secret", "4 bytes"},
		{"raft://" + good + "a?secret_file=" + short, "secret_file", "already contains a secret"},
		{"raft://a?tls_ca=x&tls_cert=x", "tls_ca, tls_cert, tls_key", "all three"},
		{"raft://" + good + "a?tls_ca=x&tls_cert=x&tls_key=x", "tls_ca, tls_cert, tls_key", "cannot be combined with a secret"},
		{"raft://a?tls_server_name=x", "tls_server_name", "tls_ca"},
		{"raft://a?dir=x&listen=0.0.0.0:7000&advertise=127.0.0.1:7000", "secret_file", "openssl rand -hex 32"},
		{"raft://a?dir=x&listen=127.0.0.1:7000&advertise=a:7000", "secret_file", "openssl rand -hex 32"},
		{"raft://a?dir=x&listen=a:7000", "secret_file", "unauthenticated access"},
		{"raft://" + good + "a?dir=x&advertise=0.0.0.0:7000", "advertise", "is a wildcard address"},
		{"raft://" + good + "a?dir=x&advertise=[::]:7000", "advertise", "is a wildcard address"},
		{"raft://" + good + "a?dir=x&advertise=:7000", "advertise", "is a wildcard address"},
		{"raft://" + good + "a?dir=x&advertise=a", "advertise", "not a valid address"},
		{"raft://" + good + "a?dir=x&listen=7000", "listen", "not a valid address"},
		{"raft://127.0.0.1:0?dir=x&listen=127.0.0.1:7000", "hosts", "not a reachable address"},
		{"raft://127.0.0.1:1,127.0.0.1:2?dir=x", "advertise", "choose one as this member's address"},
	} {
		_, err := ParseURL(tc.url)
		f, ok := errors.AsType[*core.FieldError](err)
		if !ok || !errors.Is(err, core.ErrInvalid) || f.Field != tc.field || f.Remedy == "" || !strings.Contains(f.Error(), tc.want) {
			t.Errorf("%s: %v, want field %q and %q", tc.url, err, tc.field, tc.want)
		}
		if err != nil && (strings.Contains(err.Error(), "c2Vj") || strings.Contains(err.Error(), "b25seQ") || strings.Contains(err.Error(), "mV0")) {
			t.Errorf("the error contains the secret: %v", err)
		}
	}
}

func TestAddresses(t *testing.T) {
	local := localHost{name: "pod-1", addrs: []netip.Addr{netip.MustParseAddr("10.0.0.7"), netip.MustParseAddr("fd00::7")}}
	for _, tc := range []struct {
		name, listen, advertise, hosts      string
		wantListen, wantAdvertise, wantHost string // wantHost is the first entry of Hosts
	}{
		{name: "alone", wantListen: "127.0.0.1:7000", wantAdvertise: "127.0.0.1:7000", wantHost: "127.0.0.1:7000"},
		{name: "alone at any port", listen: "127.0.0.1:0", wantListen: "127.0.0.1:0", wantAdvertise: "127.0.0.1:0", wantHost: "127.0.0.1:0"},
		{name: "any port, named as host", hosts: "127.0.0.1:0", wantListen: "127.0.0.1:0", wantAdvertise: "127.0.0.1:0", wantHost: "127.0.0.1:0"},
		{name: "one loopback host", hosts: "localhost:7001", wantListen: "127.0.0.1:7001", wantAdvertise: "localhost:7001"},
		{name: "loopback of IPv6", hosts: "[::1]:7001", wantListen: "[::1]:7001", wantAdvertise: "[::1]:7001"},
		{name: "second of the machine", hosts: "127.0.0.1:1", listen: "127.0.0.1:2", wantListen: "127.0.0.1:2", wantAdvertise: "127.0.0.1:2"},
		{name: "own name in the list", hosts: "pod-0:7001,pod-1:7002,pod-2:7003", wantListen: "0.0.0.0:7002", wantAdvertise: "pod-1:7002"},
		{name: "with a domain", hosts: "pod-0.belfry:7001,POD-1.belfry:7002", wantListen: "0.0.0.0:7002", wantAdvertise: "POD-1.belfry:7002"},
		{name: "a longer name", hosts: "pod-10:7001,pod-12:7002", wantListen: "0.0.0.0:7001", wantAdvertise: "pod-1:7001"},
		{name: "own address in the list", hosts: "10.0.0.6:7000,10.0.0.7:7000", wantListen: "0.0.0.0:7000", wantAdvertise: "10.0.0.7:7000"},
		{name: "of IPv6", hosts: "[fd00::6]:7000,[fd00::7]:7000", wantListen: "[::]:7000", wantAdvertise: "[fd00::7]:7000"},
		{name: "not in the list", hosts: "a:7005", wantListen: "0.0.0.0:7005", wantAdvertise: "pod-1:7005"},
		{name: "listens everywhere", hosts: "a:7005", listen: ":7006", wantListen: ":7006", wantAdvertise: "pod-1:7006"},
		{name: "everywhere, in the list", hosts: "pod-1.x:7006", listen: "0.0.0.0:7006", wantListen: "0.0.0.0:7006", wantAdvertise: "pod-1.x:7006"},
		{name: "everywhere, at another port", hosts: "127.0.0.1:7000", listen: ":7001", wantListen: ":7001", wantAdvertise: "pod-1:7001"},
		{name: "two at one address", hosts: "10.0.0.7:1,10.0.0.7:2", listen: ":2", wantListen: ":2", wantAdvertise: "10.0.0.7:2"},
		{name: "advertised", hosts: "a:7000", advertise: "b:1234", wantListen: "0.0.0.0:1234", wantAdvertise: "b:1234"},
		{name: "advertised on loopback", hosts: "a:7000", advertise: "127.0.0.1:1234", wantListen: "127.0.0.1:1234", wantAdvertise: "127.0.0.1:1234"},
		{name: "both", hosts: "a:7000", listen: "10.0.0.7:1", advertise: "b:2", wantListen: "10.0.0.7:1", wantAdvertise: "b:2"},
	} {
		hosts, err := splitHosts(tc.hosts)
		if err != nil {
			t.Fatal(err)
		}
		s := Settings{Hosts: hosts, Listen: tc.listen, Advertise: tc.advertise}
		if err := s.defaultAddrs(local); err != nil || s.Listen != tc.wantListen || s.Advertise != tc.wantAdvertise {
			t.Errorf("%s: listens at %q, is reached at %q, %v", tc.name, s.Listen, s.Advertise, err)
		}
		if tc.wantHost != "" && !slices.Equal(s.Hosts, []string{tc.wantHost}) {
			t.Errorf("%s: hosts are %q", tc.name, s.Hosts)
		}
	}
	local.name = "vm.cloud.example"
	dns := map[string][]netip.Addr{
		"one": {netip.MustParseAddr("10.0.0.6")}, "two": {netip.MustParseAddr("10.0.0.7"), netip.MustParseAddr("fd00::7")},
		"debian": {netip.MustParseAddr("127.0.1.1")}, "all": {netip.MustParseAddr("10.0.0.6"), netip.MustParseAddr("10.0.0.7")},
	}
	local.resolve = func(host string) []netip.Addr { return dns[host] }
	for _, tc := range []struct{ name, advertise, hosts, wantAdvertise, wantSelf string }{
		{"short in the list", "", "db:7000,vm:7000", "vm:7000", "vm:7000"},
		{"another name in the list", "", "one:7000,two:7000", "two:7000", "two:7000"},
		{"another name, that leads to loopback", "", "one:7000,debian:7000", "debian:7000", "debian:7000"},
		{"advertised by another name", "vm.example:7000", "two:7000,one:7000", "vm.example:7000", "two:7000"},
		{"advertised at another port", "vm.example:7001", "two:7000,one:7000", "vm.example:7001", "vm.example:7001"},
		{"two names of this machine", "", "two:7000,debian:7000", "vm.cloud.example:7000", "vm.cloud.example:7000"},
		{"a name of several machines", "", "one:7000,all:7000", "vm.cloud.example:7000", "vm.cloud.example:7000"},
		{"one name, perhaps of a service", "", "two:7000", "vm.cloud.example:7000", "vm.cloud.example:7000"},
	} {
		s := Settings{Hosts: strings.Split(tc.hosts, ","), Advertise: tc.advertise}
		if err := s.defaultAddrs(local); err != nil || s.Advertise != tc.wantAdvertise || s.self != tc.wantSelf {
			t.Errorf("%s: is reached at %q, is %q in the list, %v", tc.name, s.Advertise, s.self, err)
		}
	}
	var nowhere Settings
	nowhere.Hosts = []string{"a:7000"}
	if err := nowhere.defaultAddrs(localHost{}); !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), "advertise=host:port") {
		t.Errorf("without a name: %v", err)
	}
}

// Settings that are built in code get the same validation as settings from a URL.
func TestSettingsRefused(t *testing.T) {
	for name, s := range map[string]Settings{
		"client that listens":         {Hosts: []string{"a:7000"}, Listen: ":7000"},
		"client that is told to stay": {Hosts: []string{"a:7000"}, Stay: true},
		"host without a port":         {Hosts: []string{"a"}},
		"member, the same":            {Hosts: []string{"127.0.0.1"}, Dir: "x", Listen: "127.0.0.1:1"},
		"short secret":                {Hosts: []string{"a:7000"}, Secret: "x"},
		"negative time":               {Hosts: []string{"a:7000"}, Timeout: -time.Second},
	} {
		if err := s.applyDefaults(); !errors.Is(err, core.ErrInvalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzParseURL(f *testing.F) {
	f.Add("raft://:" + escapedSecret + "x@a:7001,b?dir=x&voter=false")
	f.Add("raft://[::1]:7000,[::2]")
	f.Fuzz(func(t *testing.T, raw string) {
		if strings.Contains(raw, "secret_file") {
			return // parsing would read a file
		}
		s, err := parseURL(raw)
		if err != nil {
			if !errors.Is(err, core.ErrInvalid) {
				t.Errorf("%q: %v", raw, err)
			}
			return
		}
		for _, host := range s.Hosts {
			if again, err := hostAddr(host); err != nil || again != host {
				t.Errorf("%q: host %q becomes %q, %v", raw, host, again, err)
			}
		}
	})
}
