package faults_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A logEntry is one line of a pod's JSON log.
type logEntry struct {
	Time    time.Time `json:"time"`
	Event   string    `json:"event"` // event kind, if the line reports an event
	Msg     string    `json:"msg"`   // log message
	Pod     string    `json:"pod"`
	Session string    `json:"session"`
	Job     string    `json:"job"`
	Fire    time.Time `json:"fire"`
	Outcome string    `json:"outcome"`
	Error   string    `json:"error"`
}

// logged returns the pods' log lines whose event kind, message or outcome equals kind.
func logged(kind string, pods ...*proctest.Pod) []logEntry {
	var found []logEntry
	for _, p := range pods {
		for line := range strings.Lines(p.Output()) {
			var e logEntry
			if json.Unmarshal([]byte(line), &e) == nil && (e.Event == kind || e.Msg == kind || e.Outcome == kind) {
				found = append(found, e)
			}
		}
	}
	return found
}

// lostSessions returns the IDs of the sessions that the pods have reported as lost. Even a healthy
// pod loses its session if a busy machine stalls it for long enough.
func lostSessions(pods ...*proctest.Pod) []string {
	var ids []string
	for _, e := range logged("session", pods...) {
		if e.Error != "" {
			ids = append(ids, e.Session)
		}
	}
	return ids
}

// awaitOutput waits until the log of every current pod contains text.
func (s *testEnv) awaitOutput(text string) {
	s.t.Helper()
	for _, p := range s.pods {
		waitfor.Condition(s.t, fmt.Sprintf("%s logs %q", p.Name, text), func() bool { return strings.Contains(p.Output(), text) })
	}
}
