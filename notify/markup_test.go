package notify

import (
	"encoding/json"
	"strings"
	"testing"
)

// liveMarkup holds the mentions and disguised links of Slack, Google Chat, Discord, Mattermost, Zulip
// and HTML.
var liveMarkup = []string{
	"<!channel>", "<!subteam^S1>", "<@U123>", "<#C123>", "<<!here>", "<users/all>", "<https://example.com|sign in>",
	`<a href="https://example.com">`, "[sign in](https://example.com)", "[sign in]: https://example.com",
	"@channel", "_@all_", "@@ann", "@**all**", "a@everyone",
}

func TestOutputIsNeverMarkup(t *testing.T) {
	t.Parallel()
	everyField := `{{.Title}} {{range .Notices}}{{.Job}} {{.Problem}} {{.Remedy}} {{.Output}} {{.Description}}{{end}}`
	for name, r := range map[string]*Receiver{
		"slack":        {Type: "slack"},
		"untyped":      {},
		"json":         {Body: `{"text": {{json .Text}}}`},
		"unquoted":     {Body: `{"text": "{{.Text}}"}`},
		"other fields": {Body: `{"text": "` + everyField + `"}`},
		"handler":      {Handler: "page", Body: `{"text": "` + everyField + `"}`},
	} {
		for _, markup := range liveMarkup {
			notice := Notice{Job: markup, Kind: Failing, Problem: markup, Remedy: markup, Output: "\"\\\n" + markup, Description: markup}
			body, err := r.payload(r.message([]Notice{notice}, 0))
			var got struct {
				Title string `json:"title"`
				Text  string `json:"text"`
			}
			if err != nil || json.Unmarshal(body, &got) != nil || got.Text == "" {
				t.Errorf("%s: the body is %s, with the error %v", name, body, err)
			}
			if strings.Contains(got.Title+got.Text, markup) {
				t.Errorf("%s: %s is live in %s", name, markup, body)
			}
		}
	}
}

func TestOrdinaryTextIsUnchanged(t *testing.T) {
	t.Parallel()
	const text = `sshd[12]: ann@example.com got <nil> from https://example.com/?a=1&b=2, but 1 < 2 <= 3`
	if got := disableMarkup(text); got != text {
		t.Errorf("the text became %q", got)
	}
}

func TestDefaultBodyHasExactNotices(t *testing.T) {
	t.Parallel()
	const problem = "<!channel> @here"
	var r Receiver
	body, err := r.payload(r.message([]Notice{{Job: "a", Kind: Failing, Problem: problem}}, 0))
	var got Message
	if err != nil || json.Unmarshal(body, &got) != nil || got.Notices[0].Problem != problem {
		t.Errorf("the body is %s, with the error %v", body, err)
	}
}
