package statuspage

import (
	"context"
	"embed"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"holdfast/election/verdict"
	"holdfast/proxy/internal/nodeconn"
)

//go:embed assets
var assets embed.FS

// Sources are the functions through which a Page learns from its proxy.
type Sources struct {
	// Describe returns what the proxy knows without asking anybody. It must not block.
	Describe func() Snapshot
	// Requests returns how many requests the proxy has received. It wakes all event loops.
	Requests func() uint64
	// IdleFor returns how long ago a client last sent a request, to within a second.
	IdleFor func() time.Duration
	// Failovers returns the failover history of Holdfast's sentinels.
	Failovers func(context.Context) json.RawMessage

	DialNode, DialSentinel nodeconn.Dial
}

// Page is the status page of one proxy.
type Page struct {
	from    Sources
	history *History
	standby standby

	mu       sync.Mutex // held during a survey, so that concurrent viewers share it
	survey   survey
	latest   Snapshot
	latestAt time.Time
}

// snapshotValidFor limits how often viewers can make the proxy query the nodes and sentinels.
const snapshotValidFor = 500 * time.Millisecond

// New returns a page that shows history. The caller must run Record, which owns the page's connections.
func New(from Sources, history *History) *Page {
	p := &Page{from: from, history: history}
	p.survey.nodes.Dial, p.survey.sentinels.Dial = p.survey.noting(from.DialNode), p.survey.noting(from.DialSentinel)
	return p
}

// Routes returns the page's HTTP handlers by pattern.
func (p *Page) Routes() map[string]http.HandlerFunc {
	routes := map[string]http.HandlerFunc{
		"/{$}":          serveAsset("page.html"),
		"/live.json":    func(w http.ResponseWriter, _ *http.Request) { serveJSON(w, p.snapshot()) },
		"/history.json": func(w http.ResponseWriter, _ *http.Request) { serveJSON(w, p.history.Past()) },
	}
	files, _ := assets.ReadDir("assets") // an embedded directory is always readable
	for _, f := range files {
		routes["/assets/"+f.Name()] = serveAsset(f.Name())
	}
	return routes
}

// snapshot returns the current state. It takes no request's context, since other viewers share the result.
func (p *Page) snapshot() Snapshot {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.latestAt) < snapshotValidFor {
		return p.latest
	}
	ctx, began, s := context.Background(), time.Now(), p.from.Describe()
	s.Requests, s.At = p.from.Requests(), time.Now().UnixMilli()
	var asking sync.WaitGroup
	if s.BackEnd == "holdfast" {
		asking.Go(func() { s.Failovers = p.from.Failovers(ctx) })
	}
	p.survey.complete(ctx, &s)
	asking.Wait()
	s.Usage, s.Outlook, s.Digest = totalUsage(s.masters()), outlookOf(&s), verdict.NewDigest(s.reported, time.Now())
	p.latest, p.latestAt = s, time.Now()
	p.standby.surveyed(&s, time.Since(began))
	return s
}

func serveAsset(name string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Security-Policy", "default-src 'self'")
		w.Header().Set("Cache-Control", "no-cache") // an upgrade changes the files but not their names
		http.ServeFileFS(w, r, assets, "assets/"+name)
	}
}

func serveJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(v)
}
