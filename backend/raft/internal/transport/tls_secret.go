package transport

import (
	"crypto/ed25519"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"
)

var errWrongSecret = errors.New("the peer has a different secret")

// A secretKey is the TLS key that is derived from one shared secret.
type secretKey struct {
	certificate tls.Certificate
	public      ed25519.PublicKey
	name        string // lets a client ask for this key; it proves nothing
}

// A keyring holds the keys of one side's secrets. Two sides connect if they have a key in common.
type keyring []*secretKey

// secretSecurity returns a Security that trusts only peers that have one of the secrets.
func secretSecurity(secrets ...string) (Security, error) {
	var keys keyring
	for _, secret := range secrets {
		key, err := deriveKey(secret)
		if err != nil {
			return Security{}, err
		}
		keys = append(keys, key)
	}
	return keys.security(), nil
}

func deriveKey(secret string) (*secretKey, error) {
	// The salt separates this key from other keys derived from the same secret. It is fixed because
	// both sides must derive the key independently. The iterations slow down guessing in case the
	// secret is weak.
	seed, err := pbkdf2.Key(sha256.New, secret, []byte("belfry raft connections, key 1"), 200_000, ed25519.SeedSize)
	if err != nil {
		return nil, fmt.Errorf("cannot derive a key from the secret: %w", err)
	}
	private := ed25519.NewKeyFromSeed(seed)
	certificate, err := selfSigned(private)
	if err != nil {
		return nil, err
	}
	public := private.Public().(ed25519.PublicKey) //nolint:forcetypeassert // the type is documented
	sum := sha256.Sum256(public)
	return &secretKey{certificate: certificate, public: public, name: fmt.Sprintf("belfry-key-%x", sum[:4])}, nil
}

// selfSigned wraps a key in a self-signed certificate, as TLS requires. Peers check only the public
// key.
func selfSigned(key ed25519.PrivateKey) (tls.Certificate, error) {
	cert := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "belfry"},
		NotBefore: time.Unix(0, 0), NotAfter: time.Unix(1<<37, 0), // year 6325
		KeyUsage: x509.KeyUsageDigitalSignature,
	}
	der, err := x509.CreateCertificate(rand.Reader, cert, cert, key.Public(), key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("cannot create a self-signed certificate: %w", err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}

func (k keyring) security() Security { return Security{server: k.serverConfig(), keys: k} }

// peerKey returns the key that the peer has presented, or errWrongSecret if it is not in k.
func (k keyring) peerKey(cs *tls.ConnectionState) (*secretKey, error) {
	for _, key := range k {
		if len(cs.PeerCertificates) > 0 && key.public.Equal(cs.PeerCertificates[0].PublicKey) {
			return key, nil
		}
	}
	return nil, errWrongSecret
}

// serverConfig presents a key that the client has asked for. If it has none of those keys, it
// presents its first, so that the client can report a wrong secret.
func (k keyring) serverConfig() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ClientAuth: tls.RequireAnyClientCert,
		SessionTicketsDisabled: true, // handshakes are rare, and each one must verify the key
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			for _, key := range k {
				if slices.Contains(hello.SupportedProtos, key.name) {
					return &key.certificate, nil
				}
			}
			return &k[0].certificate, nil
		},
		VerifyConnection: func(cs tls.ConnectionState) error {
			_, err := k.peerKey(&cs)
			return err
		},
	}
}

// clientConfig returns the configuration for a single connection. The client names its keys in the
// ALPN extension, and presents the same key as the server.
func (k keyring) clientConfig() *tls.Config {
	var common *secretKey // TLS 1.3 verifies the server before it chooses the client's certificate
	c := &tls.Config{
		MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true,
		InsecureSkipVerify: true, // VerifyConnection pins the public key instead
		VerifyConnection: func(cs tls.ConnectionState) (err error) {
			common, err = k.peerKey(&cs)
			return err
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &common.certificate, nil },
	}
	for _, key := range k {
		c.NextProtos = append(c.NextProtos, key.name)
	}
	return c
}
