package proxy

import (
	"context"
	_ "embed" // the page
	"encoding/json"
	"net/http"
	"sync"
	"time"

	dial "holdfast/backend/client"
	"holdfast/conf"
	"holdfast/election/topology"
)

//go:embed live.html
var livePage []byte

// live is what the page of the admin server shows. The page asks for it every second, and knows the fields.
type live struct {
	At        int64           `json:"at"` // ms since 1970
	Group     string          `json:"group"`
	Epoch     uint64          `json:"epoch"`
	Trouble   string          `json:"trouble"` // why requests cannot be served, and what to do; empty if they can
	Waits     string          `json:"waits"`   // what the group waits for, and what to do
	WriteAcks int             `json:"writeAcks"`
	Degraded  bool            `json:"degraded"`
	Clients   int64           `json:"clients"`
	Held      int64           `json:"held"`
	Requests  uint64          `json:"requests"` // since the start
	Version   string          `json:"version"`
	Uptime    string          `json:"uptime"`
	Nodes     []liveNode      `json:"nodes"`
	Failovers json.RawMessage `json:"failovers,omitempty"` // as the sentinels have them (package history), the newest first
}

type liveNode struct {
	Addr      string  `json:"addr"`
	Role      string  `json:"role"` // master or replica
	Up        bool    `json:"up"`
	LagKnown  bool    `json:"lagKnown"`
	LagMS     int64   `json:"lagMs"`
	LagBytes  int64   `json:"lagBytes"`
	AnswersMS float64 `json:"answersMs"` // how long the last question of the proxy took; 0: not known
}

func (p *Proxy) serveLivePage(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", "default-src 'self' 'unsafe-inline'")
	_, _ = w.Write(livePage)
}

func (p *Proxy) serveLive(w http.ResponseWriter, r *http.Request) {
	s := p.gather()
	v := live{
		At: time.Now().UnixMilli(), Clients: p.clients.Load(), Held: p.hold.commands.Load(), Requests: s.toMaster + s.toReplica + s.local,
		Version: conf.Version, Uptime: time.Since(p.started).Round(time.Second).String(), Failovers: p.pastFailovers.get(r.Context(), p),
	}
	if err := p.health(); err != nil {
		v.Trouble = err.Error()
	}
	if t := p.watch.Current(); t != nil {
		v.Group, v.Epoch, v.WriteAcks, v.Degraded, v.Waits = t.Group, t.Epoch, t.WriteAcks, t.Degraded, t.Reason
		if v.Waits == "" {
			v.Waits = t.Leaderless
		}
		v.Nodes = p.polled.nodes(t)
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v)
}

// polls has what the nodes last said of their replication. Reading it asks nobody.
type polls struct {
	mu  sync.Mutex
	all map[string]poll // by address

	silentMaster string // the master that did not answer its last poll; "" if it did
	silentSince  time.Time
}

type poll struct {
	replicationState
	lag      time.Duration
	known    bool
	standing standing
}

func (p *polls) note(addr string, latest poll) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.all == nil {
		p.all = map[string]poll{}
	}
	p.all[addr] = latest
}

// noteMaster records whether the master has answered a poll.
func (p *polls) noteMaster(addr string, heard bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case heard:
		p.silentMaster = ""
	case p.silentMaster != addr:
		p.silentMaster, p.silentSince = addr, time.Now()
	}
}

// silence is for how long the polls of the master at addr have failed; 0 if the last one did not.
func (p *polls) silence(addr string) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.silentMaster != addr {
		return 0
	}
	return time.Since(p.silentSince)
}

// nodes describes the nodes of a group, the master first.
func (p *polls) nodes(t *topology.Topology) (all []liveNode) {
	p.mu.Lock()
	defer p.mu.Unlock()
	master := p.all[t.Master.Addr]
	describe := func(n topology.Node, role string) {
		x := p.all[n.Addr]
		all = append(all, liveNode{
			Addr: n.Addr, Role: role, Up: n.Up, LagKnown: x.known, LagMS: x.lag.Milliseconds(), LagBytes: max(0, master.offset-x.offset),
			AnswersMS: float64(x.rtt.Microseconds()) / 1000,
		})
	}
	if t.Master.Addr != "" {
		describe(t.Master, "master")
	}
	for _, r := range t.Replicas {
		describe(r, "replica")
	}
	return all
}

// failovers has the group's past failovers, as a sentinel knows them.
type failovers struct {
	mu    sync.Mutex // held while a sentinel is asked, so that many viewers ask once
	known json.RawMessage
	epoch uint64 // of the topology when they were asked for
	at    time.Time
}

const (
	failoversValidFor = 10 * time.Second
	failoversPatience = time.Second // for all sentinels together
)

// get asks the sentinels if the group has another epoch than at the last time, or that was long ago.
func (f *failovers) get(ctx context.Context, p *Proxy) json.RawMessage {
	f.mu.Lock()
	defer f.mu.Unlock()
	t := p.watch.Current()
	if t == nil || t.Group == "" || t.Epoch == f.epoch && time.Since(f.at) < failoversValidFor {
		return f.known
	}
	ctx, cancel := context.WithTimeout(ctx, failoversPatience)
	defer cancel()
	for _, addr := range p.sentinels.connected() {
		if answer := p.askFailovers(ctx, addr, t.Group); answer != nil {
			f.known, f.epoch, f.at = answer, t.Epoch, time.Now()
			break
		}
	}
	return f.known
}

// askFailovers returns nil if the sentinel does not answer, or is of a release that remembers none.
func (p *Proxy) askFailovers(ctx context.Context, addr, group string) json.RawMessage {
	c, err := dial.Dial(ctx, addr, dial.Options{User: p.cfg.SentinelUser, Password: p.cfg.SentinelPass, Timeout: failoversPatience, TLS: p.outward})
	if err != nil {
		return nil
	}
	defer c.Close()
	v, err := c.Do(ctx, "HOLDFAST", "FAILOVERS", group)
	if err != nil || !json.Valid([]byte(v.Text)) {
		return nil
	}
	return json.RawMessage(v.Text)
}
