// Package exporter serves the metrics of a machine's components at one address, so that Prometheus needs one
// target for each machine.
//
// Each scrape fetches the components' own /metrics, and adds the label "component" to every series. The
// exporter runs in the supervisor, so it still answers when a component is dead or hangs: that component's
// series are then missing, and its holdfast_component_up is 0.
package exporter

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"holdfast/backend/netio"
)

const (
	componentWait = 4 * time.Second  // time limit for the components; below the 5 seconds of the sample prometheus.yml
	clientTimeout = 10 * time.Second // time limit for a slow scraper
	maxScrapes    = 16               // at a time; the port is open to the network, and each costs every component a connection
)

// Exporter is the HTTP server. The zero value listens nowhere, and knows no component.
type Exporter struct {
	scrapes atomic.Int32 // in progress

	mu      sync.Mutex
	addr    string
	stop    func()            // ends the server at addr
	sources map[string]string // the admin address of each component, by its name
}

// SetSource records the address at which a component serves its metrics.
func (e *Exporter) SetSource(component, addr string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.sources == nil {
		e.sources = map[string]string{}
	}
	e.sources[component] = addr
}

// Listen moves the server to addr, or stops it if addr is empty.
func (e *Exporter) Listen(addr string) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if addr == e.addr {
		return nil
	}
	if e.addr != "" {
		e.stop()
	}
	if e.addr = ""; addr == "" {
		return nil
	}
	ln, err := netio.ListenTCP(addr, time.Minute)
	if err != nil {
		return fmt.Errorf("cannot serve this machine's metrics: %w", err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/metrics", e.scrape)
	server := &http.Server{Handler: mux, ReadTimeout: clientTimeout, WriteTimeout: clientTimeout, IdleTimeout: time.Minute}
	var serving sync.WaitGroup
	serving.Go(func() { server.Serve(ln) })
	e.addr, e.stop = addr, func() { server.Close(); serving.Wait() }
	return nil
}

func (e *Exporter) scrape(w http.ResponseWriter, r *http.Request) {
	defer e.scrapes.Add(-1)
	if e.scrapes.Add(1) > maxScrapes {
		http.Error(w, "too many scrapes at a time", http.StatusServiceUnavailable)
		return
	}
	e.mu.Lock()
	sources := maps.Clone(e.sources)
	e.mu.Unlock()
	ctx, cancel := context.WithTimeout(r.Context(), patience(r))
	defer cancel()
	gather := prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) { return collect(ctx, sources), nil })
	promhttp.HandlerFor(gather, promhttp.HandlerOpts{}).ServeHTTP(w, r)
}

// patience returns how long a scrape waits for the components. It must end before Prometheus gives up, or one
// component that hangs would hide the others.
func patience(r *http.Request) time.Duration {
	seconds, err := strconv.ParseFloat(r.Header.Get("X-Prometheus-Scrape-Timeout-Seconds"), 64)
	if err == nil && seconds > 0 && 0.8*seconds < componentWait.Seconds() {
		return time.Duration(0.8 * seconds * float64(time.Second))
	}
	return componentWait
}
