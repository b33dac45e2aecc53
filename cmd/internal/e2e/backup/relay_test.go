package backup

import (
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"sync"
	"sync/atomic"
	"testing"
)

const anyPort = "127.0.0.1:0"

// relay is in front of the store. It counts requests, and passes them to a fault while it has one.
type relay struct {
	addr     string
	forward  *httputil.ReverseProxy
	requests atomic.Int64

	mu     sync.Mutex
	fault  fault
	mended chan struct{} // closed at the end of the fault
}

func startRelay(t *testing.T, addr, store string) *relay {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{DisableCompression: true}
	r := &relay{addr: listener.Addr().String(), forward: &httputil.ReverseProxy{
		Rewrite:   func(p *httputil.ProxyRequest) { p.Out.URL.Scheme, p.Out.URL.Host = "http", store }, // the signed Host header stays
		Transport: transport,
		ErrorLog:  log.New(io.Discard, "", 0),
	}}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: r}}
	server.Start()
	t.Cleanup(func() {
		r.mend()
		server.Close()
		transport.CloseIdleConnections()
	})
	return r
}

func (r *relay) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	r.requests.Add(1)
	r.mu.Lock()
	handle, x := r.fault, exchange{request, w, r.forward, r.mended}
	r.mu.Unlock()
	if handle == nil {
		handle = exchange.execute
	}
	handle(x)
}

func (r *relay) inject(f fault) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fault, r.mended = f, make(chan struct{})
}

func (r *relay) mend() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.fault != nil {
		r.fault = nil
		close(r.mended)
	}
}
