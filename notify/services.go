package notify

import (
	"cmp"
	"encoding/json"
	"mime"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/belfry-io/belfry/internal/base/textutil"
)

const (
	typeNtfy      = "ntfy"
	typePagerDuty = "pagerduty"
	pagerDutyURL  = "https://events.pagerduty.com/v2/enqueue"

	maxSlackText   = 4000
	maxDiscordText = 2000
	maxNtfyText    = 4095 // ntfy turns a body that fills its 4,096-byte buffer into an attachment
	maxNtfyTitle   = 250
	maxSummary     = 1024 // PagerDuty's limit
)

// services returns the built-in formats by [Receiver.Type].
func services() map[string]format {
	return map[string]format{
		"slack":       {maxText: maxSlackText, escape: escapeSlack, body: slackBody},
		"discord":     {maxText: maxDiscordText, escape: escapeDiscord, body: discordBody, prepare: prepareDiscord},
		typeNtfy:      {maxText: maxNtfyText, body: ntfyBody, prepare: prepareNtfy},
		typePagerDuty: {maxText: maxSummary, body: pagerDutyBody},
	}
}

// checkType validates the fields of a built-in type and sets its default URL.
func (r *Receiver) checkType(at string, invalid func(field, problem, remedy string)) {
	if (r.Type == typePagerDuty) != (r.RoutingKey != "") {
		invalid(at+".routing_key", "type pagerduty and routing_key require each other", "set both or neither")
	}
	if r.Type == "" {
		return
	}
	if _, ok := services()[r.Type]; !ok {
		invalid(at+".type", "the type is unknown", "use slack, discord, ntfy or pagerduty")
	}
	if r.Body != "" || r.Mail != nil || r.Handler != "" {
		invalid(at+".type", "this field cannot be combined with body, mail or handler", "remove one of them")
	}
	if u, err := url.Parse(r.URL); err == nil && r.Type == typeNtfy && strings.Trim(u.Path, "/") == "" {
		invalid(at+".url", "the URL has no topic", "use a URL such as https://ntfy.sh/TOPIC")
	}
	if r.Type == typePagerDuty {
		r.URL = cmp.Or(r.URL, pagerDutyURL)
	}
}

func escapeSlack(text string) string {
	text = strings.ReplaceAll(text, "&", "&amp;")
	text = strings.ReplaceAll(strings.ReplaceAll(text, "<", "&lt;"), ">", "&gt;")
	return disableMarkup(text) // for the services that accept Slack's format, such as Mattermost
}

func slackBody(_ *Receiver, m *Message) ([]byte, error) {
	return json.Marshal(map[string]any{"text": m.Text, "mrkdwn": false, "unfurl_links": false, "unfurl_media": false})
}

var discordMarkup = regexp.MustCompile("[\\\\*_~`|<>\\[\\]#]")

func escapeDiscord(text string) string { return discordMarkup.ReplaceAllString(text, `\$0`) }

func discordBody(_ *Receiver, m *Message) ([]byte, error) {
	const suppressEmbeds = 1 << 2
	return json.Marshal(map[string]any{"content": m.Text, "allowed_mentions": map[string][]string{"parse": {}}, "flags": suppressEmbeds})
}

// prepareDiscord makes Discord respond only after it has saved the message.
func prepareDiscord(req *http.Request, _ *Message) {
	query := req.URL.Query()
	query.Set("wait", "true")
	req.URL.RawQuery = query.Encode()
}

func ntfyBody(_ *Receiver, m *Message) ([]byte, error) { return []byte(m.Text), nil }

func prepareNtfy(req *http.Request, m *Message) {
	req.Header.Set("Content-Type", "text/plain; charset=utf-8")
	req.Header.Set("X-Title", mime.BEncoding.Encode("UTF-8", textutil.Clip(m.Title, maxNtfyTitle)))
}

// pagerDutyBody returns an Events API v2 event.
func pagerDutyBody(r *Receiver, m *Message) ([]byte, error) {
	n := &m.Notices[0]
	event := map[string]any{"routing_key": r.RoutingKey, "dedup_key": n.Incident, "event_action": "resolve"}
	if n.Kind != Recovered {
		event["event_action"] = "trigger"
		event["payload"] = map[string]any{"summary": m.Text, "source": "belfry", "severity": "error", "custom_details": n}
	}
	if n.Runbook != "" {
		event["links"] = []map[string]string{{"href": n.Runbook, "text": "Runbook"}}
	}
	return json.Marshal(event)
}
