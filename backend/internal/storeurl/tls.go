package storeurl

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/textfile"
)

// TLSFiles holds the TLS parameters of a store URL: the CA file, the client certificate and key
// files, and the expected server name. All are optional.
type TLSFiles struct{ ca, cert, key, Name string }

// TLSFiles consumes the tls_ca, tls_cert, tls_key and tls_server_name parameters.
func (p *Parameters) TLSFiles() TLSFiles {
	return TLSFiles{ca: p.Take("tls_ca"), cert: p.Take("tls_cert"), key: p.Take("tls_key"), Name: p.Take("tls_server_name")}
}

// Load reads the files and configures c with them. A nil c means that the URL does not use TLS. In
// that case Load returns an error if any TLS parameter is set, and the error suggests the scheme
// secure.
func (f TLSFiles) Load(c *tls.Config, secure string) error {
	if f == (TLSFiles{}) {
		return nil
	}
	if c == nil {
		return &core.FieldError{
			Field: "tls_ca, tls_cert, tls_key, tls_server_name", Problem: "these parameters require TLS",
			Remedy: "to enable TLS, start the URL with \"" + secure + "://\"",
		}
	}
	c.ServerName = cmp.Or(f.Name, c.ServerName)
	ca, cert, key := f.ca, f.cert, f.key
	if ca != "" {
		pem, err := textfile.PEM(ca)
		if err != nil {
			return fmt.Errorf("tls_ca: %w: %w", core.ErrInvalid, err)
		}
		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM(pem) {
			return &core.FieldError{Field: "tls_ca", Problem: "no certificate found in " + ca, Remedy: "use a file in PEM format"}
		}
	}
	if (cert == "") != (key == "") {
		return &core.FieldError{Field: "tls_cert, tls_key", Problem: "only one of the two is set", Remedy: "set both to use a client certificate"}
	}
	if cert == "" {
		return nil
	}
	// Validate the key pair here. It is reloaded for every handshake, so a renewed certificate
	// takes effect without a restart.
	if _, err := textfile.KeyPair(cert, key); err != nil {
		return fmt.Errorf("tls_cert, tls_key: %w: %w", core.ErrInvalid, err)
	}
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		pair, err := textfile.KeyPair(cert, key)
		if err != nil {
			return nil, fmt.Errorf("tls_cert, tls_key: %w", err)
		}
		return &pair, nil
	}
	return nil
}
