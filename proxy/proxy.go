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
	"holdfast/backend/netio/memlimit"
	"holdfast/conf"
	"holdfast/election/topology"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/rehearsal"
	"holdfast/proxy/internal/route"
	"holdfast/proxy/internal/scripts"
	"holdfast/proxy/internal/statuspage"
)

// Proxy accepts client connections and routes their requests to the master and replicas of one group.
type Proxy struct {
	cfg    *conf.ProxyConfig
	log    *slog.Logger
	policy route.Policy
	// eventual is set for "consistency eventual": any replica within max-replica-lag may serve a read.
	eventual bool
	// strong is set for "consistency strong": the master serves all reads, after confirming that it is
	// still the only master.
	strong   bool
	settings settings    // cfg, overridden by the values that clients have set with CONFIG SET
	own      credentials // the credentials with which the proxy logs in to the nodes for its own requests
	clock    *clock
	watch    topology.Watch
	source   *discovery.Source // discovers the topology and publishes it to the watch field
	hold     holdBudget        // counts the requests that wait for a master, over all loops

	serverTLS *tls.Config // for the TLS listener; nil without one
	clientTLS *tls.Config // for connections to nodes and sentinels; nil: plain TCP

	ready    func() // called once clients can connect; may be nil
	server   *netio.Server
	memory   *memlimit.Limit
	counters clientCounters
	clients  atomic.Int64

	dedicated atomic.Int64
	nextID    atomic.Int64

	masterOnly     masterOnly
	newSubscribers atomic.Int32 // number of new subscribers still connecting to the master; PUBLISH waits for them (pubsub_resubscription.go)
	plainMaster    atomic.Bool  // the master directive names a plain Redis, which reports no replication positions
	lookups        lookupGate
	scripts        scripts.Table // the scripts that clients have sent to a plain Redis
	groupStats     groupStats    // the counters of all nodes
	lastActivity   lastActivity  // when a client last sent a request
	shards         []*sharedShard

	polled        polls // the latest poll result of each node
	version       groupVersion
	layoutChanged chan struct{} // tells the shardMonitor that the cluster has a new layout
	pollSignals

	directFanouts   chan struct{} // has one element for each running fanout.askDirectly
	scanOrder       scanOrderCache
	publishedEvents cluster.RecentMessages // what clients have published on the keyspace channels of a cluster

	history statuspage.History // what the charts of the status page show

	rehearsed rehearsal.Tally // the requests that cluster-rehearsal has found

	userChanges atomic.Uint64 // how many requests that change users (ACL SETUSER …) were answered through this proxy

	doubted atomic.Uint32 // clock time of the last sign that the master may reject commands (an OOM error or a configuration change); 0 if none

	mu           sync.Mutex
	loops        []*loop
	progress     map[string]*freshness.Progress // replication progress by node address
	watchedNodes map[string]string              // control port address of each node watched for long-running requests

	readiness   readiness
	admin       net.Listener  // the admin server's listener; may be nil
	predecessor *predecessor  // the process that this one takes the clients from; nil if there is none
	established chan struct{} // closed when the proxy serves and has all clients of the previous process
	clientsMove atomic.Bool   // clients are being transferred to the next process
	handingOver atomic.Bool   // HandOver is running
	replaced    chan struct{} // closed when another process has taken over

	stop     chan struct{}
	stopOnce sync.Once
	done     sync.WaitGroup
	started  time.Time
}

// New creates a proxy that does not listen yet. cfg must not change afterwards.
func New(cfg *conf.ProxyConfig, log *slog.Logger) (*Proxy, error) {
	if log == nil {
		log = slog.Default()
	}
	policy, err := policyOf(cfg)
	if err != nil {
		return nil, err
	}
	if cfg.Master == "" && len(cfg.Sentinels) == 0 && len(cfg.Cluster) == 0 {
		return nil, errors.New("a proxy needs either sentinels and group, or master, or cluster")
	}
	cfg = withLogins(*cfg)
	p := &Proxy{
		cfg: cfg, log: log, policy: policy, eventual: cfg.Consistency == "eventual", strong: cfg.Consistency == "strong", clock: newClock(),
		watchedNodes: make(map[string]string), progress: make(map[string]*freshness.Progress),
		pollSignals: newPollSignals(), layoutChanged: make(chan struct{}, 1),
		directFanouts: make(chan struct{}, maxDirectFanouts),
		established:   make(chan struct{}), replaced: make(chan struct{}), stop: make(chan struct{}), started: time.Now(),
	}
	group := &sharedShard{}
	if policy != route.MasterOnly && !p.eventual {
		group.fresh = freshness.NewTable()
	}
	p.shards = []*sharedShard{group}
	p.groupStats = groupStats{p: p, links: nodeLinks{}, silent: map[string]bool{}}
	p.own = credentials{cfg.AuthUser, cfg.AuthPass, cfg.AuthUser != "" || cfg.AuthPass != ""}
	p.hold.maxBytes, p.hold.maxCommands = cfg.HoldMaxBytes, int64(cfg.HoldMaxCommands)
	if err := p.settings.init(p); err != nil {
		return nil, err
	}
	if err := p.loadTLS(); err != nil {
		return nil, err
	}
	p.source = discovery.New(cfg, p.clientTLS, log, &p.watch)
	p.memory = memlimit.Open()
	p.hold.maxBytes = min(p.hold.maxBytes, p.clientBudgets()[processBudget]/2) // requests that wait for a master get at most half of the client memory limit, so that they alone cannot cause evictions
	p.server = netio.NewServer(netio.Options{
		Addrs: listenAddrs(cfg), Loops: loopCount(cfg), Accept: p.accept,
		UnixPerm: os.FileMode(cfg.UnixPerm), KeepAlive: cfg.TCPKeepalive, Log: log, TLS: p.listenerTLS,
	})
	return p, nil
}

func policyOf(cfg *conf.ProxyConfig) (route.Policy, error) {
	if cfg.Consistency == "strong" {
		return route.MasterOnly, nil
	}
	switch cfg.ReadPolicy {
	case "", "prefer-replica":
		return route.PreferReplica, nil
	case "master":
		return route.MasterOnly, nil
	case "replica":
		return route.ReplicaOnly, nil
	case "nearest":
		return route.Nearest, nil
	}
	return 0, fmt.Errorf("unknown read-policy %q", cfg.ReadPolicy)
}

// loopCount returns the number of event loops. The default leaves half of the CPUs to the kernel and
// other processes.
func loopCount(cfg *conf.ProxyConfig) int {
	if cfg.EventLoops > 0 {
		return cfg.EventLoops
	}
	return max(1, runtime.GOMAXPROCS(0)/2)
}

// Start listens, and returns once clients can connect.
func (p *Proxy) Start() error {
	p.spawn(p.pollReplicas)
	p.spawn(p.settings.run)
	if p.countsReplicas() {
		p.spawn(p.groupStats.run)
	}
	if err := p.open(); err != nil {
		p.Close()
		return err
	}
	p.log.Info("proxy ready", "addr", strings.Join(listenAddrs(p.cfg), " "))
	p.takeClients()
	return nil
}

// open starts topology discovery and opens the listeners. The client ports come last, so that a new
// process that fails during a reload has not accepted any client.
func (p *Proxy) open() error {
	if p.predecessor != nil {
		defer p.predecessor.admin.Close()
	}
	if err := p.inherit(); err != nil {
		return err
	}
	p.spawn(p.discover) // must follow p.inherit, which may supply the previous process's topology
	p.spawn(p.watchMasterReach)
	if err := p.awaitReady(); err != nil {
		return err
	}
	if err := p.startAdmin(); err != nil {
		return err
	}
	return p.server.Start()
}

// OnReady registers f to be called once clients can connect. It must be called before Run.
func (p *Proxy) OnReady(f func()) { p.ready = f }

// Run starts the proxy, and serves until ctx is done or the proxy cannot continue.
func (p *Proxy) Run(ctx context.Context) error {
	if err := p.Start(); err != nil {
		return err
	}
	if p.ready != nil {
		p.ready()
	}
	return p.serve(ctx)
}

// serve blocks until ctx is done, a new process has taken over, or the server fails. It then shuts the
// proxy down.
func (p *Proxy) serve(ctx context.Context) error {
	select {
	case <-ctx.Done():
		p.linger()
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
		p.memory.Close()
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

// loopOf returns the loop of a connection, creating it if necessary.
func (p *Proxy) loopOf(conn *netio.Conn) *loop {
	l, _ := conn.Loop().Local.(*loop)
	if l == nil {
		l = newLoop(p, conn.Loop())
		p.mu.Lock()
		p.loops = append(p.loops, l)
		p.mu.Unlock()
		l.loadTopology() // the topology may have changed before l was added to p.loops
	}
	return l
}

// eachLoop runs fn asynchronously on every loop.
func (p *Proxy) eachLoop(fn func(*loop)) {
	for _, l := range p.allLoops() {
		l.io.Post(func() { fn(l) })
	}
}

// sumLoops runs fn on every loop, waits, and returns the sum of the results. The result is meaningless
// once the proxy has stopped.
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

// untilStop returns a context that is canceled when the proxy stops. The caller must call cancel.
func (p *Proxy) untilStop() (ctx context.Context, cancel context.CancelFunc) {
	ctx, cancel = context.WithCancel(context.Background())
	go func() {
		select {
		case <-p.stop:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// stopping reports whether the proxy is closed.
func (p *Proxy) stopping() bool {
	select {
	case <-p.stop:
		return true
	default:
		return false
	}
}

// OnSentinels registers f to receive the current sentinels when the configured list is out of date. It
// must be called before Run.
func (p *Proxy) OnSentinels(f func(addrs []string)) { p.source.OnSentinels = f }
