package notify

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/mail"
	"net/textproto"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	gomail "github.com/wneessen/go-mail"
	"go.yaml.in/yaml/v3"
)

// Mail configures delivery by email.
type Mail struct {
	// Server is the mail server's address. It has one of two forms:
	//
	//   - "smtps://host" uses TLS from the start of the connection.
	//   - "smtp://host" uses STARTTLS if the server offers it. If the Password field is set,
	//     STARTTLS is required.
	Server   string   `yaml:"server"`
	User     string   `yaml:"user"`
	Password string   `yaml:"password"`
	From     string   `yaml:"from"`
	To       []string `yaml:"to"`

	// CAFile is a PEM file with the certificates to trust instead of the system's root
	// certificates.
	CAFile string `yaml:"ca_file"`

	// If InsecureSkipVerify is true, the mail server's TLS certificate is not verified. Use this
	// setting only with a local mail relay.
	InsecureSkipVerify bool `yaml:"insecure_skip_verify"`

	skip []string    // addresses in To that this delivery leaves out
	tls  *tls.Config // overrides the TLS configuration in tests
}

// UnmarshalYAML decodes the mail settings. The "to" field may be a single address or a list.
//
// The method takes a callback instead of a yaml.Node so that unknown fields cause an error.
// Decoding from a yaml.Node would silently ignore them.
func (m *Mail) UnmarshalYAML(decode func(any) error) error {
	if err := decode(&singleAddress{}); err != nil {
		return err
	}
	type mailFields Mail
	return decode((*mailFields)(m))
}

type singleAddress struct{}

// UnmarshalYAML converts the "to" field to a one-element list if the field holds a single address.
// It modifies the YAML node in place.
func (*singleAddress) UnmarshalYAML(node *yaml.Node) error {
	for i := 1; i < len(node.Content); i += 2 {
		if value := node.Content[i]; node.Content[i-1].Value == "to" && value.ShortTag() == "!!str" {
			node.Content[i] = &yaml.Node{Kind: yaml.SequenceNode, Content: []*yaml.Node{value}}
		}
	}
	return nil
}

// recipients returns the distinct addresses to deliver to.
func (m *Mail) recipients() []string {
	all := slices.Compact(slices.Sorted(slices.Values(m.To)))
	return slices.DeleteFunc(all, func(to string) bool { return slices.Contains(m.skip, to) })
}

// only returns a receiver for a single mail address. Its queue holds the mail that the address has
// missed.
func (r *Receiver) only(address string) *Receiver {
	single, m := *r, *r.Mail
	m.To, m.skip = []string{address}, nil
	single.Name, single.Mail = r.Name+" to "+address, &m
	return &single
}

func (m *Mail) tlsConfig(host string) (*tls.Config, error) {
	if m.tls != nil {
		return m.tls, nil
	}
	c := &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12, InsecureSkipVerify: m.InsecureSkipVerify}
	if m.CAFile == "" {
		return c, nil
	}
	pem, err := os.ReadFile(m.CAFile)
	if err != nil {
		return nil, fmt.Errorf("read certificates: %w", err)
	}
	c.RootCAs = x509.NewCertPool()
	if !c.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s contains no certificate", m.CAFile)
	}
	return c, nil
}

func (m *Mail) check(at string, invalid func(field, problem, remedy string)) {
	if u, err := url.Parse(m.Server); err != nil || u.Hostname() == "" || u.Scheme != "smtp" && u.Scheme != "smtps" || u.User != nil {
		invalid(at+".server", "the value is not a valid mail server address", "use an address such as smtp://mail.example.com or smtps://mail.example.com:465")
	}
	if (m.User == "") != (m.Password == "") {
		invalid(at+".password", "user and password require each other", "set both or neither")
	}
	if _, err := mail.ParseAddress(m.From); err != nil {
		invalid(at+".from", fmt.Sprintf("%q is not a valid email address", m.From), "use an address such as belfry@example.com")
	}
	if _, err := m.tlsConfig(""); err != nil {
		invalid(at+".ca_file", err.Error(), "specify a readable PEM file")
	}
	if m.CAFile != "" && m.InsecureSkipVerify {
		invalid(at+".ca_file", "this field has no effect with insecure_skip_verify", "remove one of the two fields")
	}
	if len(m.To) == 0 {
		invalid(at+".to", "the list of recipients is empty", "use a list such as [ops@example.com]")
	}
	for i, to := range m.To {
		if _, err := mail.ParseAddress(to); err != nil {
			invalid(at+".to."+strconv.Itoa(i), fmt.Sprintf("%q is not a valid email address", to), "use an address such as ops@example.com")
		}
	}
}

func (m *Mail) client() (*gomail.Client, error) {
	u, err := url.Parse(m.Server)
	if err != nil {
		return nil, fmt.Errorf("server: %w", err)
	}
	options := []gomail.Option{gomail.WithTimeout(sendTimeout)}
	switch {
	case u.Scheme == "smtps":
		options = append(options, gomail.WithSSLPort(false))
	case m.Password != "":
		options = append(options, gomail.WithTLSPortPolicy(gomail.TLSMandatory))
	default:
		options = append(options, gomail.WithPort(gomail.DefaultPort), gomail.WithTLSPolicy(gomail.TLSOpportunistic))
	}
	if port, err := strconv.Atoi(u.Port()); err == nil {
		options = append(options, gomail.WithPort(port))
	}
	if m.Password != "" {
		// TLS protects the password. The challenge-response mechanisms come last, because servers
		// offer them even if they store a password hash with which they cannot verify the response.
		mechanism := gomail.WithOpportunisticSMTPAuth(gomail.SMTPAuthPlain, gomail.SMTPAuthLogin)
		options = append(options, mechanism, gomail.WithUsername(m.User), gomail.WithPassword(m.Password))
	}
	config, err := m.tlsConfig(u.Hostname())
	if err != nil {
		return nil, err
	}
	options = append(options, gomail.WithTLSConfig(config))
	c, err := gomail.NewClient(u.Hostname(), options...)
	if err != nil {
		return nil, fmt.Errorf("mail server %s: %w", u.Host, err)
	}
	return c, nil
}

func (m *Mail) send(ctx context.Context, message *Message) (string, error) {
	email := gomail.NewMsg()
	if err := errors.Join(email.From(m.From), email.To(m.To...)); err != nil {
		return "", err
	}
	email.Subject("belfry: " + message.Title)
	email.SetDate()
	if from, err := mail.ParseAddress(m.From); err == nil { // many mail clients deduplicate by Message-ID
		email.SetMessageIDWithValue(message.ID + from.Address[strings.LastIndexByte(from.Address, '@'):])
	}
	email.SetGenHeader(gomail.Header("Auto-Submitted"), "auto-generated") // suppresses out-of-office replies
	email.SetBodyString(gomail.TypeTextPlain, message.Text+"\n")
	c, err := m.client()
	if err != nil {
		return "", err
	}
	conn, err := c.DialToSMTPClientWithContext(ctx)
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "", fmt.Errorf("mail server: %w; set mail.ca_file to a PEM file with the server's CA certificate", err)
	}
	if err != nil {
		return "", fmt.Errorf("mail server: %w", err)
	}
	defer c.CloseWithSMTPClient(conn) //nolint:errcheck // the result of the delivery is already known
	if err := conn.UpdateDeadline(sendTimeout); err != nil {
		return "", fmt.Errorf("mail server: %w", err)
	}
	return m.transact(conn, email)
}

// An smtpSession is a connection that is ready for a mail transaction.
type smtpSession interface {
	Mail(from string) error
	Rcpt(to string) error
	Data() (io.WriteCloser, error)
}

// A partialError reports a mail that reached some of its recipients.
type partialError struct {
	error

	rejected []string
}

// transact sends the mail to every recipient that the server accepts. The library's own
// transaction would abort if one is rejected.
func (m *Mail) transact(conn smtpSession, email *gomail.Msg) (string, error) {
	if err := conn.Mail(envelope(m.From)); err != nil {
		return "", fmt.Errorf("mail server rejected the sender: %w", err)
	}
	var rejected []string
	var reasons error
	recipients := m.recipients()
	for _, to := range recipients {
		if err := conn.Rcpt(envelope(to)); err != nil {
			rejected = append(rejected, to)
			reasons = errors.Join(reasons, fmt.Errorf("mail server rejected %s: %w; correct or remove the address", to, err))
		}
	}
	if len(rejected) == len(recipients) {
		return "", reasons
	}
	answer, err := writeMail(conn, email)
	if err == nil && reasons != nil {
		err = &partialError{reasons, rejected}
	}
	return answer, err
}

// envelope returns a validated address in angle brackets, without its display name.
func envelope(address string) string {
	if a, err := mail.ParseAddress(address); err == nil {
		address = a.Address
	}
	return (&mail.Address{Address: address}).String()
}

// writeMail sends the content and returns the server's response.
func writeMail(conn smtpSession, email *gomail.Msg) (string, error) {
	w, err := conn.Data()
	if err == nil {
		if _, err = email.WriteTo(w); err == nil {
			err = w.Close()
		}
	}
	if e, ok := errors.AsType[*textproto.Error](err); ok && e.Code/100 == 5 {
		return "", fmt.Errorf("%w: the mail server replied: %w", errRefused, err)
	}
	if err != nil {
		return "", fmt.Errorf("mail server: %w", err)
	}
	if r, ok := w.(interface{ ServerResponse() string }); ok {
		return r.ServerResponse(), nil
	}
	return "accepted", nil
}
