package backup

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"sync"
	"sync/atomic"
	"testing"
)

// outage is a way in which a store fails.
type outage string

const (
	refusing  outage = "closes every connection"
	failing   outage = "answers 503"
	hanging   outage = "holds every request, and executes it late"
	forgetful outage = "executes requests, but its replies are lost"
)

// relay is between the nodes and the store. It counts their requests, and causes outages.
type relay struct {
	addr     string
	forward  *httputil.ReverseProxy
	requests atomic.Int64

	mu     sync.Mutex
	outage outage
	ended  chan struct{} // closed at the end of the outage
}

func startRelay(t *testing.T, store string) *relay {
	transport := &http.Transport{DisableCompression: true}
	r := &relay{forward: &httputil.ReverseProxy{
		Rewrite:   func(p *httputil.ProxyRequest) { p.Out.URL.Scheme, p.Out.URL.Host = "http", store }, // the signed Host header stays
		Transport: transport,
		ErrorLog:  log.New(io.Discard, "", 0),
	}}
	server := httptest.NewServer(r)
	r.addr = server.Listener.Addr().String()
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
	outage, ended := r.outage, r.ended
	r.mu.Unlock()
	switch outage {
	case failing:
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	case forgetful:
		r.forward.ServeHTTP(httptest.NewRecorder(), request)
		panic(http.ErrAbortHandler)
	case refusing:
		panic(http.ErrAbortHandler)
	case hanging:
		<-ended
	}
	r.forward.ServeHTTP(w, request)
}

func (r *relay) fail(o outage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outage, r.ended = o, make(chan struct{})
}

func (r *relay) mend() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.outage != "" {
		r.outage = ""
		close(r.ended)
	}
}
