package etcd

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

func TestCheckWarnsOfCertificates(t *testing.T) {
	t.Parallel()
	ca := proctest.NewAuthority(t)
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true, Authority: ca, ClientCerts: true}) // its certificate expires in an hour
	own := ca.Sign("pod", time.Now().Add(time.Hour))
	findings, err := open(t, e.URL("tls_ca="+ca.File+"&tls_cert="+own.Cert+"&tls_key="+own.Key)).Check(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range findings {
		if f.Setting == "certificate" {
			name, _, _ := strings.Cut(f.Problem, " (")
			got = append(got, name)
		}
	}
	want := []string{"the certificate of etcd at " + e.Members[0].Addr, "the client certificate"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
