package notify

import "testing"

func TestTemplateEncodesValues(t *testing.T) {
	t.Parallel()
	m := &Message{Text: `"a"&b`, More: 2, Notices: []Notice{{Job: `\`}}}
	const form = "application/x-www-form-urlencoded"
	for _, c := range []struct{ contentType, body, want string }{
		{"", `{"t": "{{.Text}}", "n": {{.More}}}`, `{"t": "\"a\"\u0026b", "n": 2}`},
		{"", `{"t": {{json .Text}}}`, `{"t": "\"a\"\u0026b"}`},
		{"", `["\"{{(index .Notices 0).Job}}\\", {{.More}}]`, `["\"\\\\", 2]`},
		{"", `{"t": "{{range .Notices}}{{if .Kind}}{{else}}{{with .Job}}{{.}}{{end}}{{end}}{{end}}"}`, `{"t": "\\"}`},
		{"", `{{define "job"}}{{$job := .Job}}{{$job}}{{end}}{"t": "{{template "job" index .Notices 0}}"}`, `{"t": "\\"}`},
		{"", `{"body": "{\"t\": {{json (index .Notices 0).Job}}}"}`, `{"body": "{\"t\": \"\\\\\"}"}`},
		{"", `[belfry] "{{.Text}}"`, `[belfry] ""a"&b"`},
		{form, `t={{.Text}}&u={{urlquery .Text}}&v={{.Text | urlquery}}`, `t=%22a%22%26b&u=%22a%22%26b&v=%22a%22%26b`},
		{"text/XML", `<t>{{.Text}}{{html "&"}}</t>`, `<t>&#34;a&#34;&amp;b&amp;</t>`},
	} {
		r := Receiver{Body: c.body, Headers: map[string]string{"content-type": c.contentType}}
		if got, err := r.payload(m); err != nil || string(got) != c.want {
			t.Errorf("%s gives %s and the error %v, want %s", c.body, got, err, c.want)
		}
	}
}
