package proxy

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/topology"
)

// Proxy is one endpoint for the clients of a group.
type Proxy struct {
	cfg    *conf.ProxyConfig
	log    *slog.Logger
	policy readPolicy
	// eventual: a read asks only how old a replica's data is.
	eventual bool
	// strong: the master answers all reads, after it has proved that it was the only one.
	strong bool
	// limitsOutput: ordinary clients have an output buffer limit.
	limitsOutput bool
	own          credentials // the proxy's own user
	clock        *clock
	watch        topology.Watch
	group        *groupChoice // publishes to watch
	strangers    protocol.Strangers
	hold         holdBudget // counts the requests that wait for a master, over all loops

	inward  *tls.Config // of the TLS listener; nil without one
	outward *tls.Config // for connections to nodes and sentinels; nil: plain TCP

	ready      func() // called when the proxy serves; nil: nobody waits for that
	server     *netio.Server
	maxClients int64 // maxclients, or less if there are too few file descriptors; 0: no limit
	clients    atomic.Int64

	maxDedicated int64 // how many dedicated connections the file descriptors suffice for; 0: no limit is known
	dedicated    atomic.Int64
	nextID       atomic.Int64

	masterSees     masterSees
	newSubscribers atomic.Int32 // subscriptions that wait for a connection (newsubscribers.go)
	figures        figures      // the counters of all nodes
	use            use          // of this proxy by clients
	answered       *answered    // what reads at replicas must see; nil: they need not see anything, or there are none

	polled        polls         // what the nodes last said of their replication
	readsWanted   chan struct{} // tells the poller that a loop has reads for replicas
	readsStalled  chan string   // tells it the address of a replica that left reads unanswered
	pastFailovers failovers     // for the live page

	userChanges atomic.Uint64 // how many requests that change users (ACL SETUSER …) were answered through this proxy

	doubted atomic.Uint32 // when there was a sign that the master may refuse commands for its own state (dryrun.go), on the clock; 0: never

	mu           sync.Mutex
	loops        []*loop
	trouble      map[string]string // sentinel or node → why it cannot be reached; "": it can
	sentinels    sentinelSet
	onSentinels  func(addrs []string) // see OnSentinels
	leaderless   map[string]string    // sentinel → why no sentinel could replace the master; "": one could
	reached      map[string]*reached  // node → how far its process has come
	watchedNodes map[string]string    // node → the control port that longrequests.go listens to

	admin    net.Listener  // of the admin server; nil: there is none
	previous *previous     // the process that this one takes the clients from; nil: there is none
	replaced chan struct{} // closed when another process has taken over

	stop     chan struct{}
	stopOnce sync.Once
	done     sync.WaitGroup
	started  time.Time
}

// New makes a proxy that does not listen yet. cfg must not change afterwards.
func New(cfg *conf.ProxyConfig, log *slog.Logger) (*Proxy, error) {
	if log == nil {
		log = slog.Default()
	}
	policy, err := policyOf(cfg)
	if err != nil {
		return nil, err
	}
	if cfg.Master == "" && len(cfg.Sentinels) == 0 {
		return nil, errors.New("a proxy needs either sentinels and group, or master")
	}
	p := &Proxy{
		cfg: cfg, log: log, policy: policy, eventual: cfg.Consistency == "eventual", strong: cfg.Consistency == "strong", clock: newClock(),
		limitsOutput: cfg.OutputLimits.Normal.Hard > 0 || cfg.OutputLimits.Normal.Soft > 0,
		trouble:      make(map[string]string), leaderless: make(map[string]string), watchedNodes: make(map[string]string), reached: make(map[string]*reached),
		readsWanted: make(chan struct{}, 1), readsStalled: make(chan string, 1),
		replaced: make(chan struct{}), stop: make(chan struct{}), started: time.Now(),
	}
	if policy != readMaster && !p.eventual {
		p.answered = newAnswered()
	}
	p.group = newGroupChoice(cfg.Sentinels, &p.watch)
	p.figures = figures{p: p, links: nodeLinks{}, silent: map[string]bool{}}
	p.own = credentials{cfg.AuthUser, cfg.AuthPass, cfg.AuthUser != "" || cfg.AuthPass != ""}
	p.hold.maxBytes, p.hold.maxCommands = cfg.HoldMaxBytes, int64(cfg.HoldMaxCommands)
	if err := p.loadTLS(); err != nil {
		return nil, err
	}
	p.server = netio.NewServer(netio.Options{
		Addrs: listenAddrs(cfg), Loops: loopCount(cfg), Accept: p.accept,
		UnixPerm: os.FileMode(cfg.UnixPerm), KeepAlive: cfg.TCPKeepalive, Log: log, TLS: p.listenerTLS,
	})
	return p, nil
}

func policyOf(cfg *conf.ProxyConfig) (readPolicy, error) {
	if cfg.Consistency == "strong" {
		return readMaster, nil
	}
	switch cfg.ReadPolicy {
	case "", "prefer-replica":
		return readPrefer, nil
	case "master":
		return readMaster, nil
	case "replica":
		return readReplica, nil
	case "nearest":
		return readNearest, nil
	}
	return 0, fmt.Errorf("read-policy %q is not known", cfg.ReadPolicy)
}

// loopCount leaves half of the processors to the kernel's share of the work, and to the other
// processes of the machine.
func loopCount(cfg *conf.ProxyConfig) int {
	if cfg.EventLoops > 0 {
		return cfg.EventLoops
	}
	return max(1, runtime.GOMAXPROCS(0)/2)
}

func listenAddrs(cfg *conf.ProxyConfig) []string {
	var all []string
	for _, bind := range cfg.BindAddrs() {
		if bind.Optional && !canListen(bind.Join(0)) {
			continue
		}
		if cfg.Port != 0 {
			all = append(all, "tcp://"+bind.Join(cfg.Port))
		}
		if cfg.TLS.Port != 0 {
			all = append(all, "tls://"+bind.Join(cfg.TLS.Port))
		}
	}
	if cfg.UnixSocket != "" {
		all = append(all, "unix://"+cfg.UnixSocket)
	}
	return all
}

// canListen reports whether this machine has the address.
func canListen(addr string) bool {
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		return false
	}
	ln.Close()
	return true
}

// Start listens, and returns once clients can connect.
func (p *Proxy) Start() error {
	if p.cfg.Master != "" {
		p.watch.Offer(staticTopology(p.cfg))
	}
	if err := p.fitClients(); err != nil {
		return err
	}
	p.spawn(p.spreadTopology)
	p.spawn(p.pollReplicas)
	if p.countsReplicas() {
		p.spawn(p.figures.run)
	}
	err := p.inherit()
	if err == nil {
		p.watchSentinels() // after inherit, which may tell the group
		err = p.server.Start()
	}
	if err != nil {
		p.Close()
		return err
	}
	if err := p.startAdmin(); err != nil {
		p.Close()
		return err
	}
	p.log.Info("proxy ready", "addr", strings.Join(listenAddrs(p.cfg), " "))
	p.takeClients()
	return nil
}

// OnReady has f called once clients can connect. It must be called before Run.
func (p *Proxy) OnReady(f func()) { p.ready = f }

// Run starts the proxy, and serves until ctx is done or the proxy cannot go on.
func (p *Proxy) Run(ctx context.Context) error {
	if err := p.Start(); err != nil {
		return err
	}
	if p.ready != nil {
		p.ready()
	}
	return p.serve(ctx)
}

// serve waits until a started proxy is to stop, and stops it.
func (p *Proxy) serve(ctx context.Context) error {
	select {
	case <-ctx.Done():
		p.drain()
		return p.Close()
	case <-p.replaced:
		p.drain()
		return p.Close()
	case <-p.server.Done():
		err := p.server.Wait()
		p.Close()
		return err
	}
}

// Close stops the proxy and waits for its goroutines.
func (p *Proxy) Close() error {
	var err error
	p.stopOnce.Do(func() {
		close(p.stop)
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		err = p.server.Stop(ctx)
		p.done.Wait()
	})
	return err
}

// spawn runs fn in a goroutine that Close waits for.
func (p *Proxy) spawn(fn func()) {
	p.done.Add(1)
	go func() {
		defer p.done.Done()
		fn()
	}()
}

// accept makes the session of a new client connection.
func (p *Proxy) accept(conn *netio.Conn) netio.Session {
	l := p.loopOf(conn)
	if why := p.whyNotAccepted(conn); why != nil {
		conn.Write(why)
		return nil
	}
	p.clients.Add(1)
	c := &client{loop: l, conn: conn, connectedAt: p.clock.now()}
	c.id = p.nextID.Add(1)
	c.requests.BulkLimit = int(p.cfg.ProtoMaxBulkLen)
	c.beginSession()
	l.clients[c.id] = c
	l.stats.connections++
	return c
}

// loopOf returns the loop of a connection, and makes it for the first one there.
func (p *Proxy) loopOf(conn *netio.Conn) *loop {
	l, _ := conn.Loop().Local.(*loop)
	if l == nil {
		l = newLoop(p, conn.Loop())
		p.mu.Lock()
		p.loops = append(p.loops, l)
		p.mu.Unlock()
		l.setTopology(p.watch.Current()) // it may have changed before the loop was listed
	}
	return l
}

// whyNotAccepted returns the error for a connection that is not accepted; nil when it is.
func (p *Proxy) whyNotAccepted(conn *netio.Conn) []byte {
	if p.maxClients > 0 && p.clients.Load() >= p.maxClients {
		return errMaxOpen
	}
	if p.cfg.ProtectedMode && p.cfg.RequirePass == "" {
		if a, ok := conn.RemoteAddr().(*net.TCPAddr); ok && !a.IP.IsLoopback() {
			return errProtected
		}
	}
	return nil
}

// spreadTopology passes each new topology on to every loop.
func (p *Proxy) spreadTopology() {
	var last, served *topology.Topology // served is the last one whose master served
	for {
		t, changed := p.watch.Next()
		if t != nil {
			p.noteTopology(last, t)
			last = t
			loops := p.allLoops()
			var r *resubscription
			if t.Serves() {
				if served != nil && !sameMaster(t, served) {
					r = newResubscription(p, len(loops))
				}
				served = t
			}
			for _, l := range loops {
				l.io.Post(func() {
					l.setTopology(t)
					r.count(l)
				})
			}
		}
		select {
		case <-changed:
		case <-p.stop:
			return
		}
	}
}

// eachLoop has every loop run fn, some time soon.
func (p *Proxy) eachLoop(fn func(*loop)) {
	for _, l := range p.allLoops() {
		l.io.Post(func() { fn(l) })
	}
}

// sumLoops has every loop run fn, and returns the sum of the results. Loops do not block, so that takes
// little time; after the proxy has stopped the result means nothing.
func (p *Proxy) sumLoops(fn func(*loop) int) (sum int) {
	loops := p.allLoops()
	results := make(chan int, len(loops))
	for _, l := range loops {
		l.io.Post(func() { results <- fn(l) })
	}
	for range loops {
		select {
		case n := <-results:
			sum += n
		case <-p.server.Done():
			return 0
		}
	}
	return sum
}

func (p *Proxy) allLoops() []*loop {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]*loop(nil), p.loops...)
}
