package engine

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"holdfast/backend/netio"
	"holdfast/backend/netio/memlimit"
	"holdfast/conf"
	"holdfast/election/topology"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/floating"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/link"
	"holdfast/proxy/internal/monitor"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/peers"
	"holdfast/proxy/internal/proxysession"
	"holdfast/proxy/internal/readlease"
	"holdfast/proxy/internal/rehearsal"
	"holdfast/proxy/internal/route"
	"holdfast/proxy/internal/scripts"
	"holdfast/proxy/internal/settings"
	"holdfast/proxy/internal/tasks"
	"holdfast/proxy/internal/usage"
)

// Shared is what the process gives to the engine. The engine knows nothing else about the process.
type Shared struct {
	Config    *conf.ProxyConfig // as the process was started with; it must not change
	Log       *slog.Logger
	Settings  *settings.Settings
	Nodes     *nodeconn.Dialer // its Source discovers the shards
	Group     *topology.Watch  // the topology of a back end with one shard
	Monitor   *monitor.Monitor
	Server    *netio.Server // runs the event loops, and passes new connections to Accept
	Memory    *memlimit.Limit
	Tasks     *tasks.Group      // owns the goroutines that do blocking work for a client
	Rehearsed *rehearsal.Tally  // counts the requests that cluster-rehearsal finds
	Floating  *floating.Clients // nil without floating-address
	Info      func() string     // returns the text of INFO proxy without blocking
	Ready     func() error      // says without blocking why a balancer should send no clients, or returns nil
}

// Engine holds what all event loops share. Its exported methods are safe for concurrent use.
type Engine struct {
	cfg       *conf.ProxyConfig
	log       *slog.Logger
	settings  *settings.Settings
	source    *discovery.Source
	nodes     *nodeconn.Dialer
	monitor   *monitor.Monitor
	server    *netio.Server
	memory    *memlimit.Limit
	tasks     *tasks.Group
	rehearsed *rehearsal.Tally
	floating  *floating.Clients
	grants    floating.Grants
	sessions  *proxysession.Sessions
	info      func() string
	ready     func() error

	policy   route.Policy
	sharded  bool                 // keys are spread over shards by slot
	eventual bool                 // "consistency eventual": any replica within max-replica-lag may serve a read
	strong   bool                 // "consistency strong": the master serves all reads, after confirming that it is still the only master
	rounds   bool                 // "consistency fresh": reads at replicas wait for the master's position (freshreads.go)
	own      nodeconn.Credentials // with which the proxy logs in to the nodes for its own requests
	clock    *clock
	fresh    *freshness.Table  // how far a replica must have replicated to serve each key; nil if replicas serve no reads or consistency is not session
	leases   *readlease.Keeper // has a lease only if rounds is set
	masters  masters
	reload   reloadState
	balancer *balancer // nil if all loops are always in use

	hold         holdBudget // counts the requests that wait for a master
	users        usage.Users
	counters     clientCounters
	clients      atomic.Int64
	links        linkBudget
	nextID       atomic.Int64
	lastActivity lastActivity
	quiescing    atomic.Bool // see QuiesceFloating

	peers      peers.Peers
	lists      peers.Shared // of CLIENT LIST
	groupCount groupCount

	masterOnly     masterOnly
	newSubscribers atomic.Int32  // number of new subscribers still connecting to the master; PUBLISH waits for them (pubsub_resubscription.go)
	hubs           atomic.Int32  // number of hubs in all loops
	lookupGates    sync.Map      // *lookupGate by shard index
	scripts        scripts.Table // the scripts that clients have sent to a plain Redis
	userChanges    userChanges   // how many requests that change users (ACL SETUSER …) were answered through this proxy
	doubted        atomic.Uint64 // clock time of the last sign that the master may reject commands (an OOM error or a configuration change); 0 if none

	directFanouts   chan struct{} // has one element for each running fanout.askDirectly
	scanOrder       atomic.Pointer[cluster.ScanOrder]
	publishedEvents cluster.RecentMessages // what clients have published on the keyspace channels of a cluster

	mu       sync.Mutex
	loops    []*loop
	progress map[string]*freshness.Progress // replication progress by node address
}

// New returns an engine without clients.
func New(s Shared) *Engine {
	cfg := s.Config
	eng := &Engine{
		cfg: cfg, log: s.Log, settings: s.Settings, source: s.Nodes.Source, nodes: s.Nodes, monitor: s.Monitor,
		server: s.Server, memory: s.Memory, tasks: s.Tasks, rehearsed: s.Rehearsed, info: s.Info, ready: s.Ready, floating: s.Floating,
		policy: s.Settings.Policy, sharded: len(cfg.Cluster) > 0, eventual: cfg.Consistency == "eventual", strong: cfg.Consistency == "strong",
		own: s.Nodes.Own, clock: newClock(), directFanouts: make(chan struct{}, maxDirectFanouts), progress: map[string]*freshness.Progress{},
	}
	eng.masters.serving, eng.masters.changed = map[int]*topology.Topology{}, map[int]bool{}
	eng.rounds = eng.policy != route.MasterOnly && cfg.Consistency == "fresh"
	eng.sessions = proxysession.New(proxysession.ScopeOf(cfg), proxysession.Options{
		HasSentinels: len(cfg.Sentinels) > 0,
		Group:        s.Group, Nodes: s.Nodes, Loops: eng, Confirm: s.Monitor.Confirm, Log: s.Log,
	})
	eng.leases = readlease.NewKeeper(s.Nodes, link.NewID(""))
	if eng.policy != route.MasterOnly && !eng.eventual && !eng.rounds {
		eng.fresh = freshness.NewTable()
	}
	// Requests that wait for a master get at most half of the clients' memory, so that they alone cannot cause evictions.
	eng.hold.maxBytes, eng.hold.maxCommands = min(cfg.HoldMaxBytes, eng.clientBudgets()[processBudget]/2), int64(cfg.HoldMaxCommands)
	eng.balancer = newBalancer(eng)
	eng.nextID.Store(firstClientID())
	eng.peers.Nodes = s.Nodes
	eng.peers.Answer = func(q peers.Question) string { return eng.partAfterArrivals(q, nil) }
	eng.peers.Budget = func() int64 { return eng.clientBudgets()[processBudget] / 4 } // merging makes three copies
	s.Settings.OnChange, s.Settings.OnPause = eng.applySettings, eng.notePause
	s.Settings.OnMonitor = eng.masterOnly.groupMonitor.note
	s.Settings.OnUnsubscribed = func() { eng.masterOnly.groupMonitor.loseReports(eng.clock) }
	return eng
}

// loopOf returns the state of the calling event loop, creating it if necessary.
func (eng *Engine) loopOf(io *netio.Loop) *loop {
	l, _ := io.Local.(*loop)
	if l == nil {
		l = newLoop(eng, io)
		if eng.balancer != nil {
			eng.balancer.watch(io)
		}
		eng.mu.Lock()
		eng.loops = append(eng.loops, l)
		eng.mu.Unlock()
		l.install(eng.source.Current()) // the topology may have changed before l was added to eng.loops
	}
	return l
}

// eachLoop runs fn asynchronously on every loop, and returns their number. The lock keeps a transfer of clients from
// coming before fn on one loop and after it on another.
func (eng *Engine) eachLoop(fn func(*loop)) int {
	eng.mu.Lock()
	defer eng.mu.Unlock()
	for _, l := range eng.loops {
		l.io.Post(func() { fn(l) })
	}
	return len(eng.loops)
}

// sumLoops runs fn on every loop, waits, and returns the sum of the results. The result is meaningless
// once the proxy has stopped.
func (eng *Engine) sumLoops(fn func(*loop) int) (sum int) {
	results := make(chan int, eng.settings.Loops)
	for range eng.eachLoop(func(l *loop) { results <- fn(l) }) {
		select {
		case n := <-results:
			sum += n
		case <-eng.server.Done():
			return 0
		}
	}
	return sum
}

func (eng *Engine) allLoops() []*loop {
	eng.mu.Lock()
	defer eng.mu.Unlock()
	return append([]*loop(nil), eng.loops...)
}
