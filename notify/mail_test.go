package notify

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"
)

// A mailbox is the backend of a test mail server with a single user.
// It offers the given mechanisms, but can verify only the one in works.
type mailbox struct {
	mails   chan string
	offered []string
	works   string
}

func (b mailbox) NewSession(*smtp.Conn) (smtp.Session, error) { return &mailSession{box: b}, nil }

type mailSession struct {
	box   mailbox
	known bool
	head  string
}

func (s *mailSession) AuthMechanisms() []string { return s.box.offered }

func (s *mailSession) Auth(mechanism string) (sasl.Server, error) {
	if mechanism != s.box.works {
		return nil, smtp.ErrAuthFailed
	}
	if mechanism != sasl.Plain {
		return &challenger{session: s, mechanism: mechanism}, nil
	}
	return sasl.NewPlainServer(func(_, user, password string) error {
		if s.known = user == "belfry" && password == "bell"; !s.known {
			return errors.New("who is that")
		}
		return nil
	}), nil
}

// A challenger is the server side of the mechanisms LOGIN and CRAM-MD5.
type challenger struct {
	session   *mailSession
	mechanism string
	responses []string
}

func (c *challenger) Next(response []byte) (challenge []byte, done bool, err error) {
	challenges, want := []string{"Username:", "Password:"}, []string{"belfry", "bell"}
	if c.mechanism == "CRAM-MD5" {
		digest := hmac.New(md5.New, []byte("bell"))
		digest.Write([]byte("<1@localhost>"))
		challenges, want = []string{"<1@localhost>"}, []string{fmt.Sprintf("belfry %x", digest.Sum(nil))}
	}
	if response != nil {
		c.responses = append(c.responses, string(response))
	}
	if len(c.responses) < len(challenges) {
		return []byte(challenges[len(c.responses)]), false, nil
	}
	if c.session.known = slices.Equal(c.responses, want); !c.session.known {
		return nil, true, smtp.ErrAuthFailed
	}
	return nil, true, nil
}

func (s *mailSession) Mail(from string, _ *smtp.MailOptions) error {
	if !s.known {
		return smtp.ErrAuthRequired
	}
	s.head = from
	return nil
}

func (s *mailSession) Rcpt(to string, _ *smtp.RcptOptions) error {
	s.head += " to " + to
	return nil
}

func (s *mailSession) Data(r io.Reader) error {
	text, err := io.ReadAll(r)
	s.box.mails <- s.head + "\n" + string(text)
	return err
}

func (*mailSession) Reset()        {}
func (*mailSession) Logout() error { return nil }

// TestMail sends to a real SMTP server that requires TLS and authentication.
func TestMail(t *testing.T) {
	t.Parallel()
	for offered, works := range map[string]string{
		"PLAIN":                              "PLAIN",
		"CRAM-MD5 PLAIN":                     "PLAIN",
		"SCRAM-SHA-256 SCRAM-SHA-1 PLAIN":    "PLAIN",
		"GSSAPI NTLM CRAM-MD5 XOAUTH2 LOGIN": "LOGIN",
		"CRAM-MD5":                           "CRAM-MD5",
	} {
		t.Run(offered, func(t *testing.T) {
			t.Parallel()
			testMail(t, mailbox{mails: make(chan string, 10), offered: strings.Fields(offered), works: works})
		})
	}
}

func testMail(t *testing.T, box mailbox) {
	t.Helper()
	https := httptest.NewTLSServer(nil) // only its certificate is used
	defer https.Close()
	roots := x509.NewCertPool()
	roots.AddCert(https.Certificate())
	server := smtp.NewServer(box)
	server.Domain, server.TLSConfig = "localhost", &tls.Config{Certificates: https.TLS.Certificates, MinVersion: tls.VersionTLS12}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(l) }()
	defer func() {
		_ = server.Close()
		<-ended
	}()
	mail := func(password string) *Mail {
		return &Mail{
			Server: "smtp://" + l.Addr().String(), User: "belfry", Password: password, From: "Belfry <belfry@example.com>",
			To: []string{"ann@example.com", "bob@example.com"}, tls: &tls.Config{RootCAs: roots, ServerName: "example.com", MinVersion: tls.VersionTLS12},
		}
	}
	n, err := New(nil, nil, &Config{Receivers: []Receiver{{Mail: mail("bell")}, {Name: "wrong", Mail: mail("gong")}}})
	if err != nil {
		t.Fatal(err)
	}
	replies := n.Test(t.Context())
	if replies[0].Error != "" || replies[1].Error == "" || strings.Contains(replies[1].Error, "gong") {
		t.Fatalf("the server said %+v", replies)
	}
	got := <-box.mails
	for _, want := range []string{
		"belfry@example.com to ann@example.com to bob@example.com", "Subject: belfry: example failed", "example failed: this is a test", "Auto-Submitted: auto-generated", "@example.com>",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in\n%s", want, got)
		}
	}
	if len(box.mails) > 0 {
		t.Error("it was sent twice")
	}
}
