package redis

import (
	"fmt"
	"reflect"
	"slices"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/core"
)

// FromClient returns the settings for a store that connects in the same way as an existing go-redis
// client. Pass the result to [New]. The store opens its own connections. It never uses, changes or
// closes client.
//
// FromClient copies the addresses, the database number, the credentials and their providers, the
// TLS configuration, the client name, the connection lifetimes, Dialer and OnConnect. It does not
// copy timeouts, retries, pool sizes, the Limiter, caching or replica routing. go-redis does not
// expose the hooks that were added with AddHook, so add them in [Settings.Instrument].
//
// The client must be a single-server client or a Redis Cluster client. For Redis Sentinel, use
// [FromFailoverOptions]. Errors match [core.ErrInvalid].
func FromClient(client goredis.UniversalClient) (Settings, error) {
	switch c := client.(type) {
	case *goredis.Client:
		if c != nil {
			return fromOptions(c.Options())
		}
	case *goredis.ClusterClient:
		if c != nil {
			return fromClusterOptions(c.Options())
		}
	case *goredis.Ring:
		return refuseClient("a Ring moves keys to another server when a server is down, which would run jobs twice", "pass a client for one server or for Redis Cluster")
	case nil:
	default:
		return refuseClient(fmt.Sprintf("the settings of a %T cannot be read", client), "pass the underlying *redis.Client or *redis.ClusterClient")
	}
	return refuseClient("the client is nil", "create the go-redis client first")
}

// FromFailoverOptions is like [FromClient] for Redis Sentinel. It takes the options of the failover
// client, because the client does not expose its sentinels. The store always uses the primary, even
// if the options route commands to replicas.
func FromFailoverOptions(o *goredis.FailoverOptions) (Settings, error) {
	if o == nil || o.MasterName == "" || len(o.SentinelAddrs) == 0 {
		return refuseClient("the failover options do not name a primary and its sentinels", "set MasterName and SentinelAddrs")
	}
	return Settings{
		Sentinel: &Sentinel{
			Master: o.MasterName, Addresses: slices.Clone(o.SentinelAddrs), Username: o.SentinelUsername, Password: o.SentinelPassword,
			TLS: o.TLSConfig.Clone(), dial: o.Dialer,
		},
		Server: &goredis.Options{
			Addr: o.SentinelAddrs[0], DB: o.DB, ClientName: o.ClientName, TLSConfig: o.TLSConfig.Clone(), OnConnect: o.OnConnect,
			Username: o.Username, Password: o.Password, CredentialsProvider: o.CredentialsProvider,
			CredentialsProviderContext: o.CredentialsProviderContext, StreamingCredentialsProvider: o.StreamingCredentialsProvider,
			ConnMaxIdleTime: o.ConnMaxIdleTime, ConnMaxLifetime: o.ConnMaxLifetime, ConnMaxLifetimeJitter: o.ConnMaxLifetimeJitter,
		},
	}, nil
}

// failoverAddr is the address that go-redis reports for every failover client.
const failoverAddr = "FailoverClient"

// fromOptions copies individual fields, because a client's options also hold state that belongs to
// that client, such as its cache and its push notification processor.
func fromOptions(o *goredis.Options) (Settings, error) {
	if o.Addr == failoverAddr {
		return refuseClient("a failover client does not expose its sentinels, so the store could keep writing to a replaced primary",
			"pass the client's options to FromFailoverOptions")
	}
	return Settings{Server: &goredis.Options{
		Network: o.Network, Addr: o.Addr, DB: o.DB, ClientName: o.ClientName, TLSConfig: o.TLSConfig.Clone(), Dialer: o.Dialer, OnConnect: o.OnConnect,
		Username: o.Username, Password: o.Password, CredentialsProvider: o.CredentialsProvider,
		CredentialsProviderContext: o.CredentialsProviderContext, StreamingCredentialsProvider: o.StreamingCredentialsProvider,
		ConnMaxIdleTime: o.ConnMaxIdleTime, ConnMaxLifetime: o.ConnMaxLifetime, ConnMaxLifetimeJitter: o.ConnMaxLifetimeJitter,
	}}, nil
}

func fromClusterOptions(o *goredis.ClusterOptions) (Settings, error) {
	switch {
	case o.ClusterSlots != nil:
		return refuseClient("the client has its own ClusterSlots function, but the store must read the slots from Redis Cluster",
			"for Sentinel, use FromFailoverOptions; otherwise pass a client without ClusterSlots")
	case reflect.ValueOf(o.NewClient).Pointer() != reflect.ValueOf(goredis.NewClient).Pointer():
		return refuseClient("the client has its own NewClient function, which may set credentials or TLS options that the store cannot read",
			"pass a client without NewClient, and add hooks in Settings.Instrument")
	case len(o.Addrs) == 0:
		return refuseClient("the cluster client has no addresses", "set Addrs")
	}
	return Settings{Cluster: slices.Clone(o.Addrs), Server: &goredis.Options{
		Addr: o.Addrs[0], ClientName: o.ClientName, TLSConfig: o.TLSConfig.Clone(), Dialer: o.Dialer, OnConnect: o.OnConnect,
		Username: o.Username, Password: o.Password, CredentialsProvider: o.CredentialsProvider,
		CredentialsProviderContext: o.CredentialsProviderContext, StreamingCredentialsProvider: o.StreamingCredentialsProvider,
		ConnMaxIdleTime: o.ConnMaxIdleTime, ConnMaxLifetime: o.ConnMaxLifetime, ConnMaxLifetimeJitter: o.ConnMaxLifetimeJitter,
	}}, nil
}

func refuseClient(problem, remedy string) (Settings, error) {
	return Settings{}, &core.FieldError{Field: "client", Problem: problem, Remedy: remedy}
}
