package web

import "github.com/belfry-io/belfry/internal/health"

// A queueList holds the queues that the user may view, sorted by name.
type queueList struct {
	Queues []health.QueueReport `json:"queues"`
}

func (q *request) queues() (any, error) {
	queues, err := q.api.snapshots.all.reader.Scoped(q.user.access).Queues(q.Context())
	return &queueList{Queues: health.QueueReports(queues)}, err
}
