package rpc

import (
	"crypto/tls"
	"net/http"
	"time"
)

// These response headers hold the lifetime of the request's named token in RFC 3339 format. They
// are absent if the token never expires.
const (
	TokenCreatedHeader = "Belfry-Token-Created"
	TokenExpiresHeader = "Belfry-Token-Expires"
)

// Credentials describes the token and the certificate that a call has used.
type Credentials struct {
	TokenCreated time.Time
	TokenExpires time.Time            // zero if the token never expires, or if the server is too old to report it
	TLS          *tls.ConnectionState // nil for http://
}

// CredentialsOf returns the credentials of the latest call that the server has accepted. It is a
// function, because every exported method of a Client is a remote call.
func CredentialsOf(c *Client) Credentials {
	if latest := c.credentials.Load(); latest != nil {
		return *latest
	}
	return Credentials{}
}

func (c *Client) recordCredentials(resp *http.Response) {
	created, _ := time.Parse(time.RFC3339, resp.Header.Get(TokenCreatedHeader))
	expires, _ := time.Parse(time.RFC3339, resp.Header.Get(TokenExpiresHeader))
	c.credentials.Store(&Credentials{TokenCreated: created, TokenExpires: expires, TLS: resp.TLS})
}

func (c *Client) authorize(req *http.Request) {
	if c.Token != "" {
		req.Header.Set("Authorization", "Bearer "+c.Token)
	}
}
