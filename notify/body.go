package notify

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"text/template"
	"text/template/parse"
)

// escapeJSON is the name under which a template calls [bodyWriter.escape].
const escapeJSON = "_escape_json"

// payload returns the request body or the handler's payload.
func (r *Receiver) payload(m *Message) ([]byte, error) {
	f := r.format()
	if f.body != nil {
		return f.body(r, m)
	}
	if r.Body == "" {
		return json.Marshal(m)
	}
	data := *m
	data.Notices = f.escaped(m.Notices)
	body, err := r.render(&data)
	if err != nil {
		return nil, errors.New(strings.TrimPrefix(err.Error(), "template: "))
	}
	return body, nil
}

// render executes the receiver's template, and encodes every value that the template prints.
func (r *Receiver) render(m *Message) ([]byte, error) {
	var w bodyWriter
	functions := template.FuncMap{"json": quoted, escapeJSON: w.escape}
	t, err := template.New("body").Option("missingkey=error").Funcs(functions).Parse(r.Body)
	if err != nil {
		return nil, err
	}
	for _, defined := range t.Templates() {
		addEncoder(defined.Root, r.encoder())
	}
	err = t.Execute(&w, m)
	return w.body.Bytes(), err
}

// encoder returns the name of the template function that encodes a value for the receiver's
// Content-Type.
func (r *Receiver) encoder() string {
	for name, value := range r.Headers {
		if !strings.EqualFold(name, "Content-Type") {
			continue
		}
		switch value = strings.ToLower(value); {
		case strings.Contains(value, "x-www-form-urlencoded"):
			return "urlquery"
		case strings.Contains(value, "html"), strings.Contains(value, "xml"):
			return "html"
		}
	}
	return escapeJSON
}

// addEncoder appends a call of the encoder to every action that prints a value and does not end
// with that call yet, as package html/template does. list may be nil.
func addEncoder(list *parse.ListNode, encoder string) {
	if list == nil {
		return
	}
	branches := func(n *parse.BranchNode) {
		addEncoder(n.List, encoder)
		addEncoder(n.ElseList, encoder)
	}
	for _, node := range list.Nodes {
		switch n := node.(type) {
		case *parse.IfNode:
			branches(&n.BranchNode)
		case *parse.RangeNode:
			branches(&n.BranchNode)
		case *parse.WithNode:
			branches(&n.BranchNode)
		case *parse.ActionNode:
			last := n.Pipe.Cmds[len(n.Pipe.Cmds)-1]
			if len(n.Pipe.Decl) == 0 && last.Args[0].String() != encoder {
				call := &parse.CommandNode{NodeType: parse.NodeCommand, Args: []parse.Node{parse.NewIdentifier(encoder).SetPos(n.Pos)}}
				n.Pipe.Cmds = append(n.Pipe.Cmds, call)
			}
		}
	}
}

// jsonStart matches the start of a JSON body that contains a string.
var jsonStart = regexp.MustCompile(`^\s*(\{|\[[\s\[]*[{"])`)

// A bodyWriter collects the output of a template, and tracks whether it ends inside a JSON string.
type bodyWriter struct {
	body           bytes.Buffer
	inString       bool
	afterBackslash bool
}

func (w *bodyWriter) Write(p []byte) (int, error) {
	for _, c := range p {
		switch {
		case w.afterBackslash:
			w.afterBackslash = false
		case c == '\\':
			w.afterBackslash = true
		case c == '"':
			w.inString = !w.inString
		}
	}
	return w.body.Write(p)
}

// escape formats the next value of the body, and escapes it if it goes into a JSON string.
func (w *bodyWriter) escape(value any) string {
	text := fmt.Sprint(value)
	if !w.inString || !jsonStart.Match(w.body.Bytes()) {
		return text
	}
	inQuotes, _ := quoted(text) // a string always encodes
	return inQuotes[1 : len(inQuotes)-1]
}

func quoted(v any) (string, error) {
	b, err := json.Marshal(v)
	return string(b), err
}
