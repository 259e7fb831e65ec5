package handlers

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// An offlineTransport records the URL of a request and fails without opening a connection. Like a
// dialer, it names the host and the port in its error.
type offlineTransport struct{ requested string }

func (o *offlineTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	o.requested = req.URL.String()
	return nil, errors.New("lookup " + req.URL.Hostname() + ": dial 127.0.0.1:" + req.URL.Port() + ": offline")
}

// requestOffline runs the handler with a URL in which ${s} is the secret.
func requestOffline(t *testing.T, template, secret string) (requested string, err error) {
	t.Helper()
	transport := &offlineTransport{}
	h := &HTTP{
		Client:  &http.Client{Transport: transport},
		Secrets: &Secrets{Environ: []string{"S=" + secret}, Allow: []string{"env:S"}},
	}
	err = h.Run(t.Context(), aRun(fmt.Sprintf(`{"url":%q,"secrets":{"s":"env:S"}}`, template)))
	if err == nil {
		t.Fatalf("%s with %q succeeded without a server", template, secret)
	}
	// The secrets of these tests consist of delimiters and words that start with Q or 77.
	if strings.Contains(err.Error(), "Q") || strings.Contains(err.Error(), "77") {
		t.Errorf("%s with %q: the error shows a part of the secret: %v", template, secret, err)
	}
	return transport.requested, err
}

func TestSecretCannotChangeThePartsOfAURL(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ template, secret string }{
		{"https://user:${s}@host.invalid/", "Qa@Qb/Qc"},
		{"https://user:${s}@host.invalid/", "77?Qa"},
		{"https://user:${s}@host.invalid/", "77#Qa"},
		{"https://user:${s}@host.invalid/", "Qa Qb"},
		{"https://user:${s}&x@host.invalid/", "77/Qa"},
		{"https://${s}:pw@host.invalid/", "Qa/Qb"},
		{"https://${s}/path", "Qa?Qb"},
		{"https://host.invalid${s}", "@Qa/Qb"},
		{"https://host.invalid/${s}", "Qa#Qb"},
		{"https://host.invalid/${s}/send", "Qa?Qb"},
		{"https://host.invalid/${s}?a=1", "Qa?Qb"},
		{"https://host.invalid/?key=${s}", "Qa#Qb"},
		{"${s}/path", "https://Qa.invalid#Qb"},
	} {
		requested, err := requestOffline(t, c.template, c.secret)
		if requested != "" || !strings.Contains(err.Error(), "percent-encode") || !isPermanent(t, err) {
			t.Errorf("%+v: requested %q, error %v", c, requested, err)
		}
	}
}

func TestSecretIsInsertedIntoAURLUnchanged(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ template, secret string }{
		{"${s}", "https://Qa:Qb@Qc:7701/Qd?Qe=Qf#Qg"},
		{"${s}/path", "https://Qa.invalid/Qb"},
		{"${s}&a=1", "https://Qa.invalid/?Qb=Qc"},
		{"https://${s}", "Qa:Qb@Qc.invalid/Qd?Qe"},
		{"https://${s}&a=1", "Qa.invalid/Qb?Qc"},
		{"https://${s}/path", "Qa.invalid:7701"},
		{"https://${s}@host.invalid/", "Qa:Qb"},
		{"https://user:${s}@host.invalid/", "Qa%40Qb%2FQc"},
		{"https://user:${s}@host.invalid/", "Qa@Qb"},
		{"https://host.invalid${s}", "/Qa/@Qb"},
		{"https://host.invalid${s}.json", "/Qa/Qb"},
		{"https://${s}v1/items", "Qa.invalid/"},
		{"https://${s}:predict", "Qa.invalid/Qb/Qc"},
		{"https://user:${s}/x", "Qa%40Qb@Qc.invalid"},
		{"https://host.invalid/${s}/send", "Qa/Qb"},
		{"https://host.invalid/${s}", "Qa?Qb=Qc"},
		{"https://host.invalid/${s}&a=1", "Qa?Qb=Qc"},
		{"https://host.invalid/?key=${s}&a=1", "Qa/Qb?Qc@%23"},
		{"https://host.invalid/?${s}", "Qa=Qb&Qc=Qd"},
	} {
		want := strings.ReplaceAll(c.template, "${s}", c.secret)
		want = strings.ReplaceAll(want, "user:Qa@", "user:Qa%40") // the same password in canonical form
		if requested, err := requestOffline(t, c.template, c.secret); requested != want {
			t.Errorf("%+v: requested %q, error %v", c, requested, err)
		}
	}
}

func TestErrorNamesTheHostBesideASecretPassword(t *testing.T) {
	t.Parallel()
	_, err := requestOffline(t, "https://user:${s}@host.invalid/path", "Qa@Qb")
	if !strings.Contains(err.Error(), "https://host.invalid/path") {
		t.Errorf("got %v", err)
	}
}
