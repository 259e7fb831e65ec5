package textfile

import (
	"crypto/tls"
	"fmt"
)

// maxPEM is the maximum size of a PEM file in bytes. A system's full CA bundle is about a tenth of
// this size.
const maxPEM = 4 << 20

// PEM reads a file of PEM certificates or keys. Text outside the PEM blocks may use any encoding.
func PEM(name string) ([]byte, error) { return open(name, maxPEM, ReadUnchecked) }

// KeyPair reads a TLS certificate and its private key from two PEM files.
func KeyPair(cert, key string) (tls.Certificate, error) {
	certPEM, err := PEM(cert)
	if err != nil {
		return tls.Certificate{}, err
	}
	keyPEM, err := PEM(key)
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("cannot load the TLS certificate %s with the private key %s: %w", cert, key, err)
	}
	return pair, nil
}
