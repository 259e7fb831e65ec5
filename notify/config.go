package notify

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/textfile"
)

// A Config specifies where notifications are sent.
type Config struct {
	// Dashboard is the public URL of the dashboard, such as https://belfry.example.com/. If it is
	// set, each message links to the dashboard page of the affected job.
	Dashboard string     `yaml:"dashboard"`
	Receivers []Receiver `yaml:"receivers"`

	// Logger receives the warnings about unsafe settings (see [New]). The default is [slog.Default].
	Logger *slog.Logger `yaml:"-"`
}

// A Receiver is a destination for notifications. Exactly one of URL, Mail and Handler must be set.
type Receiver struct {
	// Name identifies the receiver. The default is the receiver's position in the list, starting at
	// 1. Queued notices and open alerts belong to the name, so set it if there are several receivers.
	Name string `yaml:"name"`

	// Labels limits the receiver to jobs that have all of these labels. By default, the receiver
	// gets notices for all jobs.
	Labels map[string]string `yaml:"labels"`

	// Prefixes limits the receiver to the jobs and tasks whose IDs start with one of these prefixes,
	// and Queues limits it to those in one of these queues. Both mean the same as in a [admintype.Grant].
	// A job must pass all of the filters that are set.
	Prefixes []string `yaml:"prefixes"`
	Queues   []string `yaml:"queues"`

	// If Each is true, the receiver gets a separate message for every job. By default, one message
	// combines all notices that are created at the same time.
	Each bool `yaml:"each"`

	URL     string            `yaml:"url"`     // webhook that receives each message as a POST request
	Headers map[string]string `yaml:"headers"` // additional headers for the webhook request
	Mail    *Mail             `yaml:"mail"`
	Handler string            `yaml:"handler"` // handler that receives each message in a one-off job

	// Timeout limits one call of Handler, after which the message is retried. The default is ten
	// minutes.
	Timeout time.Duration `yaml:"timeout"`

	// Body is a template for the webhook's request body or the handler's payload. If Body is empty,
	// the whole message is sent as JSON.
	//
	// The template uses text/template syntax and receives a [Message] as its data. It can call the
	// "json" function to encode a value as JSON, as in {{json .Text}}. Mentions and disguised links
	// in the text are disabled, and a value inside a JSON string is escaped.
	Body string `yaml:"body"`

	// Type selects a built-in request format for the webhook. The valid values are "slack",
	// "discord", "ntfy" and "pagerduty". Do not set both Type and Body.
	Type string `yaml:"type"`

	// RoutingKey is the integration key of a pagerduty receiver.
	RoutingKey string `yaml:"routing_key"`

	expanded []string // the values of ${env:...} and ${file:...}
	unnamed  bool     // Name is the default
}

// Parse reads a Config from YAML. It expands two kinds of placeholders:
//
//   - ${env:NAME} becomes the value of the environment variable NAME.
//   - ${file:PATH} becomes the contents of the file at PATH.
//
// The body of a receiver with a handler cannot have placeholders, because viewers can read it.
//
// The env argument is the function that looks up environment variables, such as [os.LookupEnv].
func Parse(text []byte, env func(string) (string, bool)) (*Config, error) {
	if err := textfile.CheckYAML(text); err != nil {
		return nil, &core.FieldError{Field: "receivers", Problem: err.Error()}
	}
	var c Config
	dec := yaml.NewDecoder(bytes.NewReader(text))
	dec.KnownFields(true)
	if err := dec.Decode(&c); err != nil && !errors.Is(err, io.EOF) {
		problem := quotedValue.ReplaceAllString(strings.TrimPrefix(err.Error(), "yaml: "), "")
		return nil, &core.FieldError{Field: "receivers", Problem: problem, Remedy: "see docs/guides/notifications.md for the format"}
	}
	x := expander{env: env}
	for i := range c.Receivers {
		x.receiver(&c.Receivers[i], receiverPath(i))
	}
	if len(x.errs) > 0 { // skip validation, which would report each unexpanded field a second time
		return &c, errors.Join(x.errs...)
	}
	return &c, c.check()
}

// Warnings describes the unsafe settings of a Config that [Parse] has returned. [New] logs them.
func (c *Config) Warnings() (warnings []string) {
	for i := range c.Receivers {
		r := &c.Receivers[i]
		if r.unnamed && len(c.Receivers) > 1 {
			warnings = append(warnings, fmt.Sprintf("%s: the receiver has no name, so a change of the order would give its open alerts to another; "+
				"add name: %q, which keeps them", receiverPath(i), r.Name))
		}
	}
	return warnings
}

// quotedValue matches the value in a YAML type error. The value may be a secret.
var quotedValue = regexp.MustCompile(" `[^`]*`")

// receiverPath returns the field path of the i-th receiver, for error messages.
func receiverPath(i int) string { return "receivers." + strconv.Itoa(i) }

// reference matches ${env:NAME} and ${file:PATH}.
var reference = regexp.MustCompile(`\$\{(env|file):([^}]*)\}`)

// An expander replaces references to environment variables and files with their values.
type expander struct {
	env    func(string) (string, bool)
	errs   []error
	values []string // values expanded for the current receiver
}

func (x *expander) receiver(r *Receiver, at string) {
	x.text(&r.URL, at+".url")
	x.text(&r.RoutingKey, at+".routing_key")
	x.text(&r.Body, at+".body")
	for k, v := range r.Headers {
		x.text(&v, at+".headers."+k)
		r.Headers[k] = v
	}
	if m := r.Mail; m != nil {
		x.text(&m.Server, at+".mail.server")
		x.text(&m.User, at+".mail.user")
		x.text(&m.Password, at+".mail.password")
	}
	r.expanded, x.values = x.values, nil
}

func (x *expander) text(s *string, field string) {
	*s = reference.ReplaceAllStringFunc(*s, func(ref string) string {
		part := reference.FindStringSubmatch(ref)
		if part[1] == "env" {
			if v, ok := x.env(part[2]); ok {
				x.values = append(x.values, v)
				return v
			}
			x.errs = append(x.errs, &core.FieldError{Field: field, Problem: "the variable " + part[2] + " is not set", Remedy: "set it in the pod's environment"})
			return ""
		}
		v, err := textfile.Secret(part[2])
		if err != nil {
			x.errs = append(x.errs, &core.FieldError{Field: field, Problem: err.Error(), Remedy: "specify a file that the pod can read"})
		}
		x.values = append(x.values, v)
		return v
	})
}

// check sets default receiver names and returns all validation errors.
func (c *Config) check() error {
	var errs []error
	invalid := func(field, problem, remedy string) {
		errs = append(errs, &core.FieldError{Field: field, Problem: problem, Remedy: remedy})
	}
	if len(c.Receivers) == 0 {
		invalid("receivers", "the list is empty", "add a receiver, for example: receivers: [{url: https://chat.example.com/hook}]")
	}
	if c.Dashboard != "" && !absolute(c.Dashboard) {
		invalid("dashboard", "the value is not an absolute http or https URL", "use a URL such as https://belfry.example.com/")
	}
	seen := map[string]bool{}
	for i := range c.Receivers {
		r, at := &c.Receivers[i], receiverPath(i)
		if r.Name == "" {
			r.Name = strconv.Itoa(i + 1)
			r.unnamed = true
		}
		if seen[r.Name] {
			invalid(at+".name", fmt.Sprintf("%q is used by more than one receiver", r.Name), "give each receiver a unique name")
		}
		seen[r.Name] = true
		r.check(at, invalid)
	}
	return errors.Join(errs...)
}

func (r *Receiver) check(at string, invalid func(field, problem, remedy string)) {
	r.checkType(at, invalid)
	r.checkFilters(at, invalid)
	ways := 0
	for _, there := range []bool{r.URL != "", r.Mail != nil, r.Handler != ""} {
		if there {
			ways++
		}
	}
	if ways != 1 {
		invalid(at, fmt.Sprintf("the receiver sets %d of the fields url, mail and handler", ways), "set exactly one of them")
		return
	}
	if r.URL != "" && !absolute(r.URL) {
		invalid(at+".url", "the value is not an absolute http or https URL", "use a URL such as https://chat.example.com/hook")
	}
	if len(r.Headers) > 0 && r.URL == "" {
		invalid(at+".headers", "headers can only be used with url", "remove the headers")
	}
	if r.Timeout != 0 && r.Handler == "" {
		invalid(at+".timeout", "a timeout can only be used with handler", "remove the timeout")
	}
	if r.Timeout != 0 && (r.Timeout < time.Second || r.Timeout > 24*time.Hour) {
		invalid(at+".timeout", fmt.Sprintf("%v is out of range", r.Timeout), "use 1s to 24h")
	}
	if r.Body != "" && r.Mail != nil {
		invalid(at+".body", "a body cannot be used with mail, which always sends the message text", "remove the body")
	}
	if _, err := r.payload(sample(time.Time{})); err != nil {
		invalid(at+".body", r.redact(err.Error()), `use a template such as {"text": {{json .Text}}}`)
	}
	if r.Handler != "" {
		r.checkHandlerPayload(at+".body", invalid)
	}
	if r.Mail != nil {
		r.Mail.check(at+".mail", invalid)
	}
}

func absolute(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Host != "" && (u.Scheme == "http" || u.Scheme == "https")
}
