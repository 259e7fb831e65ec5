package notify

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// A Reply is a receiver's response to a test message.
type Reply struct {
	Receiver string `json:"receiver"`
	Answer   string `json:"answer,omitempty"`
	Error    string `json:"error,omitempty"`
}

// Test sends a sample failure to each receiver and returns their responses. A receiver that may open
// an incident for it also gets the recovery.
func (n *Notifier) Test(ctx context.Context) []Reply {
	var all []Reply
	for i := range n.config.Receivers {
		receiver := &n.config.Receivers[i]
		answer, err := n.sendSample(ctx, receiver)
		reply := Reply{Receiver: receiver.Name, Answer: answer}
		if err != nil {
			reply.Error = err.Error()
		}
		all = append(all, reply)
	}
	return all
}

func (n *Notifier) sendSample(ctx context.Context, r *Receiver) (string, error) {
	notice := sample(time.Now()).Notices[0]
	notice.Incident = "test-" + newClusterID() + "/" + notice.Job // never the incident of a real job
	answer, err := n.send(ctx, r, r.message([]Notice{notice}, 0))
	if err != nil || !r.tracksIncidents() {
		return answer, err
	}
	notice.Kind = Recovered
	_, err = n.send(ctx, r, r.message([]Notice{notice}, 0))
	if err != nil {
		return answer, fmt.Errorf("the test failure was delivered, but its recovery was not: %w; resolve the incident %s manually", err, notice.Incident)
	}
	return answer, nil
}

// tracksIncidents reports whether the receiver may keep an incident open until it gets a recovery.
func (r *Receiver) tracksIncidents() bool {
	return r.Type == typePagerDuty || r.Each || strings.Contains(r.Body, ".Kind") || strings.Contains(r.Body, ".Incident")
}
