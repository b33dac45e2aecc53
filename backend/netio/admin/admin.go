// Package admin is a component's HTTP server for monitoring. It serves /metrics, the probes /healthz,
// /readyz and /livez, and any pages that the component adds.
//
// Start listens on the admin address and serves until Close. Requests never wait for the component's main
// work, because the handlers only read statistics that it already maintains.
//
// The server has no TLS or authentication. Restrict access through the listen address.
package admin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"holdfast/backend/netio"
)

// Options configures the admin server.
type Options struct {
	Addr    string                      // listen address (host:port); if empty, Start starts no server
	Part    string                      // node, sentinel or proxy
	Metrics prometheus.Collector        // the component's metrics; process metrics are added
	Health  func() error                // returns nil if the component is healthy
	Ready   func() error                // returns nil if a rolling update may continue with the next process; default: Health
	Live    func() error                // returns an error if only a restart helps; default: never
	Primary func() error                // returns nil if clients may send writes here; default: no /primary
	Pages   map[string]http.HandlerFunc // further pages, by pattern
	Log     *slog.Logger
}

// Server is a running HTTP server. A nil *Server serves nothing.
type Server struct {
	http  *http.Server
	addr  string
	ended chan struct{} // closed when the server has stopped
}

// clientTimeout is the timeout for slow HTTP clients.
const clientTimeout = 10 * time.Second

// Start listens, and serves until Close. It returns nil if there is no address.
func Start(o Options) (*Server, error) {
	if o.Addr == "" {
		return nil, nil
	}
	ln, err := net.Listen("tcp", o.Addr)
	if err != nil {
		return nil, fmt.Errorf("cannot start the admin server: %w", netio.Advised(err))
	}
	return Serve(ln, o), nil
}

// Serve is like Start, but uses an existing listener.
func Serve(ln net.Listener, o Options) *Server {
	s := &Server{
		http: &http.Server{Handler: handler(&o), ReadHeaderTimeout: clientTimeout, ReadTimeout: clientTimeout, WriteTimeout: clientTimeout, IdleTimeout: time.Minute},
		addr: ln.Addr().String(), ended: make(chan struct{}),
	}
	go func() {
		defer close(s.ended)
		if err := s.http.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
			o.Log.Error("admin server stopped: /metrics and /healthz are unavailable until this process is restarted", "err", err)
		}
	}()
	return s
}

func handler(o *Options) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(o.Metrics, buildInfo(o.Part), collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	mux := http.NewServeMux()
	mux.Handle("/metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	if o.Ready == nil {
		o.Ready = o.Health
	}
	mux.Handle("/healthz", probe(o.Health))
	mux.Handle("/readyz", probe(o.Ready))
	if o.Live == nil { // a failed liveness probe causes a restart, which does not help a process that loads or waits for others
		o.Live = func() error { return nil }
	}
	mux.Handle("/livez", probe(o.Live))
	if o.Primary != nil {
		mux.Handle("/primary", probe(o.Primary))
	}
	for pattern, page := range o.Pages {
		mux.HandleFunc(pattern, page)
	}
	return mux
}

// probe answers 200 if check returns nil, and otherwise 503 with the reason.
func probe(check func() error) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if err := check(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	}
}

// Addr returns the address at which the server listens.
func (s *Server) Addr() string {
	if s == nil {
		return ""
	}
	return s.addr
}

// Close stops the server. Requests in progress get one second to finish.
func (s *Server) Close() {
	if s == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if s.http.Shutdown(ctx) != nil {
		s.http.Close()
	}
	<-s.ended
}
