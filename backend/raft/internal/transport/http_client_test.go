package transport

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/membership"
	"github.com/belfry-io/belfry/backend/raft/internal/testutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// startHTTP serves h behind a mux on loopback.
func startHTTP(t *testing.T, s Security, h http.Handler) (addr string) {
	t.Helper()
	m, addr := startMux(t, s, discardLogger())
	var wg sync.WaitGroup
	srv := &http.Server{Handler: h}
	wg.Go(func() { srv.Serve(m.HTTPListener()) })
	t.Cleanup(func() {
		srv.Close()
		wg.Wait()
	})
	return addr
}

func startClient(t *testing.T, n Network, s Security) *Client {
	t.Helper()
	c := NewClient(n, s)
	t.Cleanup(c.Close)
	return c
}

func TestClient(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /echo", func(w http.ResponseWriter, r *http.Request) {
		b, err := ReadBody(w, r, 1<<20)
		if e, ok := errors.AsType[*ResponseError](err); ok {
			WriteError(w, e)
			return
		}
		index, err := requestIndex(r)
		if e, ok := errors.AsType[*ResponseError](err); ok {
			WriteError(w, e)
			return
		}
		WriteBytes(w, fmt.Appendf(b, "|%d|%s", index, r.Header.Get("Content-Type")))
	})
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, _ *http.Request) { WriteJSON(w, membership.Identity{ID: "a", Cluster: "c"}) })
	mux.HandleFunc("POST /json", func(w http.ResponseWriter, r *http.Request) {
		b, _ := ReadBody(w, r, 100)
		WriteJSON(w, map[string]string{r.Header.Get("Content-Type"): string(b)})
	})
	mux.HandleFunc("GET /watch", func(w http.ResponseWriter, r *http.Request) {
		for _, line := range []string{"one\n", "two\n"} {
			io.WriteString(w, line)
			w.(http.Flusher).Flush()
		}
		<-r.Context().Done()
	})
	for name, s := range map[string]Security{"plain": {}, "secret": securityOf(t, SecurityConfig{Secret: testSecret})} {
		t.Run(name, func(t *testing.T) {
			addr, c, ctx := startHTTP(t, s, mux), startClient(t, TCP{}, s), limitedContext(t)
			body := bytes.Repeat([]byte{7}, 900_000)
			if b, err := c.Post(ctx, addr, "/echo", body); err != nil || string(b) != string(body)+"|0|application/octet-stream" {
				t.Errorf("echo has %d bytes, %v", len(b), err)
			}
			if b, _, err := c.Read(ctx, addr, "/echo", 17, nil); err != nil || string(b) != "|17|application/octet-stream" {
				t.Errorf("read: %q, %v", b, err)
			}
			_, err := c.Post(ctx, addr, "/echo", make([]byte, 1<<20+1))
			if e, ok := errors.AsType[*ResponseError](err); !ok || e.Status != http.StatusRequestEntityTooLarge || e.Code != "invalid" || errors.Is(err, ErrNotSent) {
				t.Errorf("too large: %v", err)
			}
			var id membership.Identity
			if err := c.GetJSON(ctx, addr, "/status", &id); err != nil || id != (membership.Identity{ID: "a", Cluster: "c"}) {
				t.Errorf("status: %+v, %v", id, err)
			}
			var echo map[string]string
			if err := c.PostJSON(ctx, addr, "/json", []int{1}, &echo); err != nil || echo[contentTypeJSON] != "[1]" {
				t.Errorf("json: %v, %v", echo, err)
			}
			if err := c.PostJSON(ctx, addr, "/json", nil, nil); err != nil {
				t.Errorf("answer not wanted: %v", err)
			}
			if err := c.PostJSON(ctx, addr, "/json", make(chan int), nil); !errors.Is(err, ErrNotSent) {
				t.Errorf("not to be encoded: %v", err)
			}
			if err := c.GetJSON(ctx, addr, "/status", new(int)); err == nil || errors.Is(err, ErrNotSent) {
				t.Errorf("another value: %v", err)
			}
			watchLines(t, c, addr)
		})
	}
}

func watchLines(t *testing.T, c *Client, addr string) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r, err := c.Stream(ctx, addr, "/watch")
	if err != nil {
		t.Error(err)
		return
	}
	defer r.Close()
	lines := bufio.NewScanner(r)
	if !lines.Scan() || lines.Text() != "one" || !lines.Scan() || lines.Text() != "two" {
		t.Errorf("line %q, %v", lines.Text(), lines.Err())
	}
	cancel()
	if lines.Scan() || !errors.Is(lines.Err(), context.Canceled) {
		t.Errorf("after its context: %q, %v", lines.Text(), lines.Err())
	}
}

func TestClientErrorResponses(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/not-leader", func(w http.ResponseWriter, _ *http.Request) {
		WriteError(w, &ResponseError{Status: http.StatusMisdirectedRequest, Code: "not-leader", Leader: "b:1", Message: "b leads"})
	})
	mux.HandleFunc("/bad", func(w http.ResponseWriter, _ *http.Request) {
		WriteError(w, &ResponseError{Status: http.StatusBadRequest, Code: "invalid"})
	})
	mux.HandleFunc("/busy", func(w http.ResponseWriter, _ *http.Request) {
		WriteError(w, &ResponseError{Status: http.StatusServiceUnavailable, Code: "closed", Message: "it stops"})
	})
	mux.HandleFunc("/value", func(w http.ResponseWriter, _ *http.Request) { WriteJSON(w, make(chan int)) })
	mux.HandleFunc("/teapot", func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "short and stout", http.StatusTeapot) })
	mux.HandleFunc("/moved", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/bad", http.StatusFound) })
	mux.HandleFunc("/empty", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadGateway)
		io.WriteString(w, "{}")
	})
	mux.HandleFunc("/long", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadGateway)
		w.Write(make([]byte, maxErrorBytes+1))
	})
	mux.HandleFunc("/huge", func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Length", "1048577") })
	mux.HandleFunc("/endless", func(w http.ResponseWriter, _ *http.Request) {
		for b := make([]byte, 1<<20); ; {
			if _, err := w.Write(b); err != nil {
				return
			}
		}
	})
	addr, c, ctx := startHTTP(t, Security{}, mux), startClient(t, TCP{}, Security{}), limitedContext(t)
	c.maxResponse = 1 << 20
	for path, want := range map[string]ResponseError{
		"/not-leader": {http.StatusMisdirectedRequest, "not-leader", "b:1", "b leads"},
		"/bad":        {http.StatusBadRequest, "invalid", "", ""},
		"/busy":       {http.StatusServiceUnavailable, "closed", "", "it stops"},
		"/value":      {http.StatusInternalServerError, "invalid", "", "encode response: json: unsupported type: chan int"},
	} {
		_, err := c.Post(ctx, addr, path, []byte("x"))
		if e, ok := errors.AsType[*ResponseError](err); !ok || *e != want || errors.Is(err, ErrNotSent) || errors.Is(err, core.ErrRefused) {
			t.Errorf("%s: %#v", path, err)
		} else if e.Error() != want.Message && e.Error() != want.Code {
			t.Errorf("%s: %v", path, err)
		}
	}
	for path, want := range map[string]string{
		"/teapot": "418", "/moved": "302", "/empty": "502", "/long": "more than 65536", "/huge": "has 1048577 bytes, but the limit is", "/endless": "more than 1048576",
		"/nowhere": "404",
	} {
		_, err := c.Post(ctx, addr, path, []byte("x"))
		_, isResponse := errors.AsType[*ResponseError](err)
		if err == nil || isResponse || errors.Is(err, ErrNotSent) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", path, err)
		}
	}
	req, _ := http.NewRequest(http.MethodGet, "/", nil)
	req.Header.Set(IndexHeader, "-1")
	if _, err := requestIndex(req); err == nil || !strings.Contains(err.Error(), "-1") {
		t.Errorf("index -1: %v", err)
	}
}

// startRawServer starts a TCP server that calls do for each connection.
func startRawServer(t *testing.T, do func(net.Conn)) (addr string, accepted *atomic.Int32) {
	t.Helper()
	l, err := TCP{}.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	accepted = new(atomic.Int32)
	wg.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			accepted.Add(1)
			wg.Go(func() {
				defer c.Close()
				c.SetDeadline(time.Now().Add(waitfor.Limit))
				do(c)
			})
		}
	})
	t.Cleanup(func() {
		l.Close()
		wg.Wait()
	})
	return l.Addr().String(), accepted
}

// readHead reads the request line and the headers.
func readHead(c net.Conn) *bufio.Reader {
	r := bufio.NewReader(c)
	for {
		if line, err := r.ReadString('\n'); err != nil || line == "\r\n" {
			return r
		}
	}
}

// At whatever point the server closes the connection, the client reports ErrNotSent only if no byte
// of the request was sent. It never sends a request twice.
func TestClientNotSent(t *testing.T) {
	secret := securityOf(t, SecurityConfig{Secret: testSecret})
	body := bytes.Repeat([]byte("x"), 3<<20) // larger than the socket buffers
	const response = "HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\n"
	for _, tc := range []struct {
		name    string
		s       Security
		do      func(net.Conn)
		body    []byte
		notSent bool // expect ErrNotSent; also allowed if the server closes without reading
	}{
		{"closes in the TLS handshake", secret, func(net.Conn) {}, body, true},
		{"closes amid the TLS handshake", secret, func(c net.Conn) { c.Read(make([]byte, 10)) }, body, true},
		{"closes after the TLS handshake without reading", secret, func(c net.Conn) { secret.accept(c) }, body, false},
		{"closes without reading", Security{}, func(net.Conn) {}, body, false},
		{"closes after a byte", Security{}, func(c net.Conn) { c.Read(make([]byte, 1)) }, body, false},
		{"closes after the head", Security{}, func(c net.Conn) { readHead(c) }, body, false},
		{"closes amid the body", Security{}, func(c net.Conn) { io.CopyN(io.Discard, readHead(c), 1<<20) }, body, false},
		{"closes after the body", Security{}, func(c net.Conn) { io.CopyN(io.Discard, readHead(c), 3<<20) }, body, false},
		{"closes after a request without one", Security{}, func(c net.Conn) { readHead(c) }, nil, false},
		{"closes amid the answer's head", Security{}, func(c net.Conn) { readHead(c); io.WriteString(c, response[:20]) }, nil, false},
		{"closes before the answer's body", Security{}, func(c net.Conn) { readHead(c); io.WriteString(c, response) }, nil, false},
		{"closes amid the answer's body", Security{}, func(c net.Conn) { readHead(c); io.WriteString(c, response+"12345") }, nil, false},
		{"answers rubbish", Security{}, func(c net.Conn) { readHead(c); io.WriteString(c, "\x01\x02\r\n\r\n") }, nil, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			addr, accepted := startRawServer(t, tc.do)
			c := startClient(t, TCP{}, tc.s)
			_, err := c.Post(limitedContext(t), addr, "/v1/apply", tc.body)
			notSent := tc.notSent || strings.HasSuffix(tc.name, "without reading") && errors.Is(err, ErrNotSent)
			if err == nil || errors.Is(err, ErrNotSent) != notSent || errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%v, want not sent %t", err, tc.notSent)
			}
			if n := accepted.Load(); n != 1 {
				t.Errorf("%d connections for one request", n)
			}
		})
	}
}

func TestClientUnreachable(t *testing.T) {
	c := startClient(t, testutil.NewPipeNetwork(), Security{})
	if _, err := c.Post(t.Context(), "a:1", "/x", []byte("x")); !errors.Is(err, ErrNotSent) || !strings.Contains(err.Error(), "a:1") {
		t.Errorf("nobody listens: %v", err)
	}
	if _, err := c.Post(t.Context(), "a b", "/x", nil); !errors.Is(err, ErrNotSent) {
		t.Errorf("no address: %v", err)
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := c.Post(canceled, "a:1", "/x", []byte("x")); !errors.Is(err, ErrNotSent) || !errors.Is(err, context.Canceled) {
		t.Errorf("context over before: %v", err)
	}
	c.Close()
	if _, err := c.Post(t.Context(), "a:1", "/x", []byte("x")); !errors.Is(err, ErrNotSent) {
		t.Errorf("after close: %v", err)
	}
}

// A context that ends during the dial yields ErrNotSent. A context that ends after the request was
// written does not.
func TestClientContexts(t *testing.T) {
	secret := securityOf(t, SecurityConfig{Secret: testSecret})
	bubble.Test(t, func(t *testing.T) {
		n := testutil.NewPipeNetwork()
		for _, tc := range []struct {
			name    string
			s       Security
			do      func(net.Conn)
			notSent bool
		}{
			{"nobody accepts", Security{}, nil, true},
			{"nobody shakes hands", secret, func(net.Conn) {}, true},
			{"nobody reads", Security{}, func(net.Conn) {}, false},
			{"nobody answers", Security{}, func(c net.Conn) { readHead(c) }, false},
			{"nobody answers in secret", secret, func(c net.Conn) {
				if s, err := secret.accept(c); err == nil {
					readHead(s)
				}
			}, false},
		} {
			l, err := n.Listen("a:1")
			if err != nil {
				t.Fatal(err)
			}
			if tc.do != nil {
				go func() {
					if c, err := l.Accept(); err == nil {
						tc.do(c)
						time.Sleep(time.Minute)
						c.Close()
					}
				}()
			}
			c := NewClient(n, tc.s)
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			began := time.Now()
			_, err = c.Post(ctx, "a:1", "/x", []byte("x"))
			if errors.Is(err, ErrNotSent) != tc.notSent || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%s: %v, want not sent %t", tc.name, err, tc.notSent)
			}
			if d := time.Since(began); d != 3*time.Second {
				t.Errorf("%s: took %v", tc.name, d)
			}
			cancel()
			c.Close()
			l.Close()
			time.Sleep(2 * time.Minute)
		}
	})
}

// If the server closes an idle connection, a request that was not sent yet is retried on a new
// connection.
func TestClientIdleConnClosed(t *testing.T) {
	var served atomic.Int32
	addr, accepted := startRawServer(t, func(c net.Conn) { // serve one request per connection
		io.CopyN(io.Discard, readHead(c), 1)
		served.Add(1)
		io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
	})
	c := startClient(t, TCP{}, Security{})
	ok := 0
	for range 50 {
		b, err := c.Post(limitedContext(t), addr, "/x", []byte("x"))
		switch {
		case err == nil && string(b) == "ok":
			ok++
		case errors.Is(err, ErrNotSent):
			t.Errorf("not sent, and not tried again: %v", err)
		}
	}
	if n := int(served.Load()); n != ok || n > int(accepted.Load()) {
		t.Errorf("%d served of %d connections, %d answered", n, accepted.Load(), ok)
	}
}

// A request whose idle connection closes just before use is retried once, although net/http would
// not retry a POST.
func TestClientRetries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := testutil.NewPipeNetwork()
		l, err := n.Listen("a:1")
		if err != nil {
			t.Fatal(err)
		}
		m := NewMux(l, Security{}, discardLogger())
		var served atomic.Int32
		srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			served.Add(1)
			WriteBytes(w, []byte("ok"))
		})}
		var wg sync.WaitGroup
		wg.Go(func() { srv.Serve(m.HTTPListener()) })
		c := NewClient(n, Security{})
		post := func(ends int) (conns int, err error) {
			ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(i httptrace.GotConnInfo) {
				if conns++; conns <= ends {
					i.Conn.Close()
					synctest.Wait() // let net/http notice the close
				}
			}})
			_, err = c.Post(ctx, "a:1", "/x", []byte("x"))
			return conns, err
		}
		for i, tc := range []struct {
			ends, conns int
			notSent     bool
		}{{0, 1, false}, {0, 1, false}, {1, 2, false}, {2, 2, true}, {1, 1, true}, {0, 1, false}} { // the fifth case has no idle connection, so it is not retried
			before := served.Load()
			conns, err := post(tc.ends)
			if errors.Is(err, ErrNotSent) != tc.notSent || !tc.notSent && err != nil || conns != tc.conns {
				t.Errorf("%d: %v on %d connections", i, err, conns)
			}
			if got, want := served.Load()-before, int32(1); got != want && !tc.notSent || tc.notSent && got != 0 {
				t.Errorf("%d: served %d times", i, got)
			}
		}
		c.Close()
		srv.Close()
		wg.Wait()
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
}

// A request that is aborted before its first byte can never be written, even by a goroutine that
// was about to write it.
func TestSendTrackerAbort(t *testing.T) {
	near, far := net.Pipe()
	defer near.Close()
	defer far.Close()
	near.SetDeadline(time.Now().Add(waitfor.Limit))
	c := &trackedConn{Conn: near}
	s := sendTracker{conn: c, reused: true}
	if notSent, idle := s.abort(); !notSent || !idle {
		t.Errorf("forbidden: %t %t", notSent, idle)
	}
	if _, err := c.Write([]byte("x")); !errors.Is(err, errAborted) {
		t.Errorf("write: %v", err)
	}
	c.state.Store(requestUnsent) // start the next request
	go io.Copy(io.Discard, far)
	for range 2 {
		if _, err := c.Write([]byte("x")); err != nil {
			t.Errorf("write: %v", err)
		}
	}
	s = sendTracker{conn: c}
	if notSent, _ := s.abort(); notSent {
		t.Error("abort reports a sent request as never sent")
	}
	if _, err := c.Write([]byte("x")); err != nil {
		t.Errorf("write: %v", err)
	}
}

// A member with a secret refuses plaintext requests, and the client receives the explanation.
func TestClientNeedsTLS(t *testing.T) {
	m, addr := startMux(t, securityOf(t, SecurityConfig{Secret: testSecret}), discardLogger())
	serveOK(t, m)
	c := startClient(t, TCP{}, Security{})
	for range 20 {
		_, err := c.Post(limitedContext(t), addr, "/v1/apply", bytes.Repeat([]byte("x"), 100_000))
		if e, ok := errors.AsType[*ResponseError](err); !ok || e.Status != http.StatusForbidden || !errors.Is(err, core.ErrRefused) || errors.Is(err, ErrNotSent) || !strings.Contains(e.Message, "secret_file=") {
			t.Fatal(err)
		}
	}
}

// requestIndex returns the minimum index that a read must reflect, or 0 if there is none.
func requestIndex(r *http.Request) (uint64, error) {
	v := r.Header.Get(IndexHeader)
	if v == "" {
		return 0, nil
	}
	n, err := strconv.ParseUint(v, 10, 64)
	if err != nil {
		return 0, &ResponseError{Status: http.StatusBadRequest, Code: "invalid", Message: fmt.Sprintf("%s %q is no index", IndexHeader, v)}
	}
	return n, nil
}
