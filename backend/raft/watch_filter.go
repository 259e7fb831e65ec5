package raft

import (
	"context"
	"net/http"
	"strconv"

	"github.com/belfry-io/belfry/core/storetype"
)

// topicsParameter holds the filter of a client's watch.
const topicsParameter = "topics"

// watchPath returns the path and query that request the changes for a watcher.
func watchPath(ctx context.Context) string {
	topics, _ := storetype.TopicsOf(ctx)
	return pathWatch + "?" + topicsParameter + "=" + strconv.FormatUint(uint64(topics), 16)
}

// watchContext returns the context of a request, with the filter that watchPath has encoded.
func watchContext(r *http.Request) context.Context {
	topics, err := strconv.ParseUint(r.URL.Query().Get(topicsParameter), 16, 64)
	if err != nil {
		return r.Context()
	}
	return storetype.WithTopics(r.Context(), storetype.TopicSet(topics))
}
