package bench

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/belfry-io/belfry/backend/etcd"
	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/internal/base/textfile"
)

// etcdTarget gives a run its own key prefix on an etcd cluster.
type etcdTarget struct {
	url     string
	prefix  string
	hosts   []string // host:port of the members listed in the address
	scheme  string   // URL scheme of the metrics endpoint
	client  *clientv3.Client
	metrics *http.Client
}

// etcdPage is the number of keys deleted per request. It is limited because a delete blocks the
// server.
const etcdPage = 1000

func openEtcd(ctx context.Context, address, run string) (target, error) {
	settings, err := etcd.ParseURL(address)
	if err != nil {
		return nil, err
	}
	s := &etcdTarget{prefix: settings.Prefix + "/" + run, hosts: settings.Endpoints, scheme: "http"}
	if s.url, err = withPrefix(address, s.prefix); err != nil {
		return nil, err
	}
	if _, err := etcd.ParseURL(s.url); err != nil { // adding the run's name may have made the prefix too long
		return nil, err
	}
	if settings.TLS != nil {
		s.scheme = "https"
	}
	s.metrics = &http.Client{Transport: &http.Transport{TLSClientConfig: settings.TLS}}
	if err := s.connect(ctx, settings); err != nil {
		return nil, fmt.Errorf("cannot open etcd at %s: %w", strings.Join(s.hosts, ","), err)
	}
	return s, nil
}

// connect authenticates and sends a test read, so that configuration errors appear before any pod
// starts.
func (s *etcdTarget) connect(ctx context.Context, settings etcd.Settings) error {
	if settings.PasswordFile != "" {
		var err error
		if settings.Password, err = textfile.Secret(settings.PasswordFile); err != nil {
			return fmt.Errorf("password_file: %w", err)
		}
	}
	var err error
	s.client, err = clientv3.New(clientv3.Config{
		Endpoints: settings.Endpoints, Username: settings.Username, Password: settings.Password, TLS: settings.TLS,
		DialTimeout: timeUntilDeadline(ctx), Logger: zap.NewNop(),
	})
	if err != nil {
		return err
	}
	if _, err := s.client.Get(ctx, s.prefix+"/"); err != nil {
		return errors.Join(err, s.close())
	}
	return nil
}

// withPrefix returns address with its key prefix replaced. The old prefix may be in the path or in
// a query parameter. The address is split manually because net/url does not support multiple hosts.
func withPrefix(address, prefix string) (string, error) {
	scheme, rest, _ := strings.Cut(address, "://")
	hosts, query, _ := strings.Cut(rest, "?")
	hosts, _, _ = strings.Cut(hosts, "/")
	q, err := url.ParseQuery(query)
	if err != nil {
		return "", errors.New("the etcd URL has an invalid query string") // err would quote the query, which may contain secrets
	}
	q.Set("prefix", prefix)
	return scheme + "://" + hosts + "?" + q.Encode(), nil
}

// timeUntilDeadline returns the time left until ctx's deadline, or 0 if ctx has no deadline.
func timeUntilDeadline(ctx context.Context) time.Duration {
	end, ok := ctx.Deadline()
	if !ok {
		return 0
	}
	return time.Until(end)
}

func (s *etcdTarget) address() string { return s.url }
func (s *etcdTarget) pod(int) string  { return s.url }
func (s *etcdTarget) meter() Meter    { return s }

func (s *etcdTarget) close() error {
	s.metrics.CloseIdleConnections()
	if err := s.client.Close(); err != nil {
		return fmt.Errorf("cannot close the connections to etcd: %w", err)
	}
	return nil
}

// clean removes the keys under the prefix.
func (s *etcdTarget) clean(ctx context.Context) error {
	first, end := s.prefix+"/", clientv3.GetPrefixRangeEnd(s.prefix+"/")
	for {
		page, err := s.client.Get(ctx, first, clientv3.WithRange(end), clientv3.WithKeysOnly(), clientv3.WithLimit(etcdPage))
		if err != nil {
			return fmt.Errorf("cannot remove the etcd keys with prefix %s: %w", s.prefix, err)
		}
		if len(page.Kvs) == 0 {
			return nil
		}
		next := string(page.Kvs[len(page.Kvs)-1].GetKey()) + "\x00"
		if _, err := s.client.Delete(ctx, first, clientv3.WithRange(next)); err != nil {
			return fmt.Errorf("cannot remove the etcd keys with prefix %s: %w", s.prefix, err)
		}
		first = next
	}
}

// Facts implements [Meter]. It reads the settings from the first member's metrics.
func (s *etcdTarget) Facts(ctx context.Context) ([]figure.Fact, error) {
	members, err := s.client.MemberList(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot list the members of etcd: %w", err)
	}
	all, err := s.scrape(ctx)
	if err != nil {
		return nil, err
	}
	one := all[0]
	facts := []figure.Fact{{Name: "etcd_version", Value: one.label("etcd_server_version", "server_version")}, {Name: "members", Value: strconv.Itoa(len(members.Members))}}
	if len(s.hosts) < len(members.Members) {
		facts = append(facts, figure.Fact{Name: "measured", Value: strconv.Itoa(len(s.hosts)) + " (only the members listed in the address)"})
	}
	return append(facts,
		figure.Fact{Name: "fsync", Value: one.fsync()},
		figure.Fact{Name: "quota", Value: mebibytes(one.sum("etcd_server_quota_backend_bytes"))},
		figure.Fact{Name: "db", Value: mebibytes(one.sum("etcd_mvcc_db_total_size_in_bytes"))},
		figure.Fact{Name: "in use", Value: mebibytes(one.sum("etcd_mvcc_db_total_size_in_use_in_bytes"))},
	), nil
}

func mebibytes(n float64) string { return fmt.Sprintf("%.1f MiB", n/(1<<20)) }

// Read implements [Meter]. It sums the metrics of all etcd members that the store's URL lists. Each
// call to Read slightly increases the server's CPU time counter, but no other counter.
func (s *etcdTarget) Read(ctx context.Context) (Reading, error) {
	all, err := s.scrape(ctx)
	if err != nil {
		return Reading{}, err
	}
	total := Reading{Commands: map[string]int64{}}
	for _, m := range all {
		m.addTo(&total)
	}
	return total, nil
}

// compactedSize discards the history of the whole server and returns the database bytes in use.
// Call it only on a server that the benchmark started.
func (s *etcdTarget) compactedSize(ctx context.Context) (int64, error) {
	// A new revision cannot have been compacted already.
	put, err := s.client.Put(ctx, s.prefix+"-compaction", "")
	if err == nil {
		_, err = s.client.Compact(ctx, put.Header.GetRevision(), clientv3.WithCompactPhysical())
	}
	if err == nil {
		_, err = s.client.Defragment(ctx, s.hosts[0])
	}
	if err != nil {
		return 0, fmt.Errorf("cannot compact etcd: %w", err)
	}
	status, err := s.client.Status(ctx, s.hosts[0])
	if err != nil {
		return 0, fmt.Errorf("cannot read the size of etcd's database: %w", err)
	}
	return status.DbSizeInUse, nil
}
