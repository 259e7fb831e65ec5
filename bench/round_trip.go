package bench

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/belfry-io/belfry/internal/base/percentile"
	"github.com/belfry-io/belfry/internal/tcpproxy"
)

// roundTripSamples is the number of messages whose median measureRoundTrip returns.
const roundTripSamples = 200

// measureRoundTrip returns the time that a message really takes to an echo server and back, through
// a proxy with the given latency.
func measureRoundTrip(ctx context.Context, l tcpproxy.Latency) (time.Duration, error) {
	var echo sync.WaitGroup
	defer echo.Wait()
	server, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return 0, fmt.Errorf("start an echo server: %w", err)
	}
	defer server.Close()
	echo.Go(func() {
		if conn, err := server.Accept(); err == nil {
			_, _ = io.Copy(conn, conn) // the client sees any error as a closed connection
			_ = conn.Close()
		}
	})
	proxy, err := tcpproxy.Start(ctx, "127.0.0.1:0", server.Addr().String(), l)
	if err != nil {
		return 0, err
	}
	defer proxy.Close()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", proxy.Addr)
	if err != nil {
		return 0, fmt.Errorf("connect to the echo server: %w", err)
	}
	defer conn.Close()

	message := []byte{0}
	return medianTime(roundTripSamples, func() error {
		if _, err := conn.Write(message); err != nil {
			return fmt.Errorf("send to the echo server: %w", err)
		}
		if _, err := conn.Read(message); err != nil {
			return fmt.Errorf("receive from the echo server: %w", err)
		}
		return nil
	})
}

// medianTime calls do the given number of times, and returns the median duration of a call.
func medianTime(samples int, do func() error) (time.Duration, error) {
	times := make([]time.Duration, samples)
	for i := range times {
		begun := time.Now()
		if err := do(); err != nil {
			return 0, err
		}
		times[i] = time.Since(begun)
	}
	return percentile.Of(times, 50), nil
}
