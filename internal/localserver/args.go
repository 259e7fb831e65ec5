package localserver

import (
	"cmp"
	"net"
	"net/url"
	"path/filepath"
	"strings"
)

// RedisArgs returns the arguments of a redis-server that has an append-only file and takes no
// snapshots. The arguments in more take precedence.
func RedisArgs(dir, addr string, more ...string) []string {
	ip, port, _ := net.SplitHostPort(addr) // redis-server reports an invalid address
	return append([]string{"--port", port, "--bind", ip, "--dir", dir, "--save", "", "--appendonly", "yes"}, more...)
}

// An EtcdPeer is a member of an etcd cluster, as the other members know it.
type EtcdPeer struct{ Name, URL string }

// EtcdDataDir returns the data directory of an etcd member whose files are in dir.
func EtcdDataDir(dir string) string { return filepath.Join(dir, "data") }

// EtcdMemberArgs returns the arguments that identify a member and its cluster, both to etcd and to
// "etcdutl snapshot restore".
func EtcdMemberArgs(dir string, self EtcdPeer, cluster []EtcdPeer) []string {
	all := make([]string, len(cluster))
	for i, peer := range cluster {
		all[i] = peer.Name + "=" + peer.URL
	}
	return []string{
		"--name", self.Name, "--data-dir", EtcdDataDir(dir), "--initial-advertise-peer-urls", self.URL,
		"--initial-cluster", strings.Join(all, ","), "--initial-cluster-token", "belfry",
	}
}

// EtcdListenArgs returns the arguments that make etcd listen for clients and for the other members.
func EtcdListenArgs(clientURL, peerURL string) []string {
	return []string{"--listen-client-urls", clientURL, "--advertise-client-urls", clientURL, "--listen-peer-urls", peerURL}
}

// RaftMemberURL returns the backend URL that makes a process a member of the Raft cluster at
// clientURL. The address listen is empty unless a proxy occupies the advertised address.
func RaftMemberURL(clientURL, dir, advertise, listen string) string {
	return clientURL + "?" + url.Values{"dir": {dir}, "advertise": {advertise}, "listen": {cmp.Or(listen, advertise)}}.Encode()
}
