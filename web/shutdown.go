package web

import (
	"context"
	"net/http"
	"sync"
)

// shutdownSignals lets streams end when their server shuts down. [http.Server.Shutdown] cancels no
// request, so it would otherwise wait for them. The zero value is ready to use.
type shutdownSignals struct {
	mu       sync.Mutex
	byServer map[*http.Server]chan struct{} // a server cannot unregister a hook, so its streams share one
}

// of returns a channel that is closed when the server of a request begins to shut down. It returns nil
// if the request did not come from an [http.Server].
func (s *shutdownSignals) of(ctx context.Context) <-chan struct{} {
	server, ok := ctx.Value(http.ServerContextKey).(*http.Server)
	if !ok {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if signal, known := s.byServer[server]; known {
		return signal
	}

	signal := make(chan struct{})
	server.RegisterOnShutdown(sync.OnceFunc(func() { close(signal) }))
	if s.byServer == nil {
		s.byServer = map[*http.Server]chan struct{}{}
	}
	s.byServer[server] = signal
	return signal
}
