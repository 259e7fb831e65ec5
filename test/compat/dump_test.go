package compat_test

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	goredis "github.com/redis/go-redis/v9"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
)

// A dump holds the data of Redis or etcd as text, because a server's own files depend on its version.
// Each line is a command whose words are Go string literals.
//
// For Redis, these are the commands that create the keys. For etcd, they are "lease" ID TTL and
// "put" REVISION KEY VALUE LEASE.
type dump [][]string

func (x *scenario) writeDump(name string, d dump) {
	x.t.Helper()
	var text bytes.Buffer
	for _, command := range d {
		fmt.Fprintln(&text, strings.Trim(fmt.Sprintf("%q", command), "[]"))
	}
	write(x.t, filepath.Join(x.dir, name), text.String())
}

func (x *scenario) readDump(name string) dump {
	x.t.Helper()
	text, err := os.ReadFile(filepath.Join(x.dir, name))
	x.check(err)
	var d dump
	for line := range strings.Lines(string(text)) {
		var command []string
		for line != "" {
			literal, err := strconv.QuotedPrefix(line)
			x.check(err)
			word, err := strconv.Unquote(literal)
			x.check(err)
			command, line = append(command, word), line[len(literal)+1:]
		}
		d = append(d, command)
	}
	return d
}

func (x *scenario) redisClient() *goredis.Client {
	c := goredis.NewClient(&goredis.Options{Addr: strings.TrimPrefix(x.s.client, "redis://"), ReadTimeout: -1})
	x.t.Cleanup(func() { _ = c.Close() })
	return c
}

// dumpRedis returns the data of the scenario's store.
func (x *scenario) dumpRedis() dump {
	x.t.Helper()
	c, ctx := x.redisClient(), x.t.Context()
	keys, err := c.Keys(ctx, "*").Result()
	x.check(err)
	var d dump
	for _, key := range slices.Sorted(slices.Values(keys)) {
		switch kind := c.Type(ctx, key).Val(); {
		case c.TTL(ctx, key).Val() != -1:
			x.t.Fatalf("a dump cannot hold the TTL of %s", key)
		case kind == "string":
			value, err := c.Get(ctx, key).Result()
			x.check(err)
			d = append(d, []string{"SET", key, value})
		case kind == "hash":
			fields, err := c.HGetAll(ctx, key).Result()
			x.check(err)
			for _, field := range slices.Sorted(maps.Keys(fields)) {
				d = append(d, []string{"HSET", key, field, fields[field]})
			}
		case kind == "zset":
			members, err := c.ZRangeWithScores(ctx, key, 0, -1).Result()
			x.check(err)
			for _, m := range members {
				d = append(d, []string{"ZADD", key, strconv.FormatFloat(m.Score, 'f', -1, 64), m.Member.(string)})
			}
		default:
			x.t.Fatalf("a dump cannot hold the %s %s", kind, key)
		}
	}
	return d
}

// loadRedis returns the scenario with a new server that has the data of a dump file.
func (x *scenario) loadRedis(name string) *scenario {
	x.t.Helper()
	x = x.on(redisStore(x.t))
	pipe := x.redisClient().Pipeline()
	for _, command := range x.readDump(name) {
		args := make([]any, len(command))
		for i, word := range command {
			args[i] = word
		}
		pipe.Do(x.t.Context(), args...)
	}
	_, err := pipe.Exec(x.t.Context())
	x.check(err)
	return x
}

// dumpEtcd returns the data of a cluster. A key that was modified has a second command for its creation.
func (x *scenario) dumpEtcd(e *etcdtest.Cluster) dump {
	x.t.Helper()
	c, ctx := e.Client(x.t), x.t.Context()
	all, err := c.Get(ctx, "", clientv3.WithPrefix())
	x.check(err)
	var d dump
	leases := map[int64]bool{0: true}
	for _, kv := range all.Kvs {
		if !leases[kv.GetLease()] {
			leases[kv.GetLease()] = true
			lease, err := c.TimeToLive(ctx, clientv3.LeaseID(kv.GetLease()))
			x.check(err)
			d = append(d, []string{"lease", fmt.Sprint(kv.GetLease()), fmt.Sprint(lease.GrantedTTL)})
		}
		if kv.GetCreateRevision() != kv.GetModRevision() {
			d = append(d, []string{"put", fmt.Sprint(kv.GetCreateRevision()), string(kv.GetKey()), "", "0"})
		}
		d = append(d, []string{"put", fmt.Sprint(kv.GetModRevision()), string(kv.GetKey()), string(kv.GetValue()), fmt.Sprint(kv.GetLease())})
	}
	return d
}

// loadEtcd returns the scenario with a new server that has the data of a dump file. Each key gets its
// former revision, which is a record's version. Each lease starts anew, as after a restart of etcd.
func (x *scenario) loadEtcd(name string) (*scenario, *etcdtest.Cluster) {
	x.t.Helper()
	e := etcdtest.Start(x.t, etcdtest.Options{NoFsync: true, Args: []string{"--max-txn-ops", "1000"}})
	number := func(word string) int64 {
		n, err := strconv.ParseInt(word, 10, 64)
		x.check(err)
		return n
	}
	c, ctx := e.Client(x.t), x.t.Context()
	puts, ttls := map[int64][][]string{}, map[string]int64{}
	for _, command := range x.readDump(name) {
		if command[0] == "lease" {
			ttls[command[1]] = number(command[2])
		} else {
			puts[number(command[1])] = append(puts[number(command[1])], command[2:])
		}
	}
	const filler = "filler" // a key outside the store, whose writes use up the other revisions
	for revision := int64(2); len(puts) > 0; revision++ {
		ops := []clientv3.Op{clientv3.OpPut(filler, "")}
		for _, put := range puts[revision] {
			key, value, lease := put[0], put[1], put[2]
			if ttl, ok := ttls[lease]; ok { // a lease that was granted earlier could expire before its put
				delete(ttls, lease)
				_, err := pb.NewLeaseClient(c.ActiveConnection()).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: number(lease), TTL: ttl})
				x.check(err)
			}
			ops = append(ops, clientv3.OpPut(key, value, clientv3.WithLease(clientv3.LeaseID(number(lease)))))
		}
		delete(puts, revision)
		_, err := c.Txn(ctx).Then(ops...).Commit()
		x.check(err)
	}
	return x.on(serverStore("etcd", e.URL(""))), e
}
