package discovery

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	dial "holdfast/backend/client"
	"holdfast/backend/netio/resolver"
	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/topology"
	"holdfast/proxy/internal/address"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/contact"
	"holdfast/proxy/internal/redissentinel"
)

// Map lists the topology of each shard. It is immutable. A sentinel group or a configured master is a
// single shard that owns all keys.
type Map struct {
	Shards []*topology.Topology
	Layout *cluster.Layout // assigns the slots to Shards; nil unless the back end is a cluster
}

// Source discovers the topology of one group. Its methods are safe for concurrent use.
type Source struct {
	// OnSentinels, if set before Run, receives the current sentinels when the configured list is out of date.
	OnSentinels func(addrs []string)
	// OnMissed, if set before Run, is told when another proxy gets no answer from the master of an epoch.
	OnMissed func(epoch uint64)
	// OnEcho, if set before Run, makes the Source ping the sentinels. It is told which one has answered the PING of what time.
	OnEcho func(id string, asked time.Time)
	// OtherProxies tells whether clients could leave for another proxy.
	OtherProxies OtherProxies
	// File, if set before Run, stores the learned sentinels.
	File string
	// Member describes this proxy to the sentinels. It must not change once Run is called.
	Member protocol.ProxyMember
	// Contact tells whether the topology can be trusted. It is nil unless reads are fresh or strong, behind sentinels.
	Contact *contact.Tracker

	cfg        *conf.ProxyConfig
	tls        *tls.Config // nil for plain TCP
	log        *slog.Logger
	addresses  address.Map
	watch      *topology.Watch
	fixed      *topology.Topology // the master and replicas as configured; nil without a fixed master
	group      *groupChoice       // decides which group to serve, and publishes its topology to the watch field
	cluster    *clusterWatch      // nil unless the back end is a cluster
	sentinels  sentinelSet
	strangers  protocol.Strangers // addresses at which a member of a different group answered
	history    failoverCache
	disowned   evidence // that Redis Sentinels have left the proxy stranded
	roles      *roleChecks
	watchers   sync.WaitGroup           // the goroutines for each sentinel, keepLearned, and that of reportSentinels
	unreported atomic.Pointer[[]string] // the latest list for OnSentinels, until that has returned

	mu         sync.Mutex
	failures   map[string]Failure // last connection error by address; zero if connected
	leaderless map[string]string  // by sentinel: why it sees no leader that could run a failover; "" if it sees one
}

// New returns a Source that publishes each new topology to the given Watch. If the configuration names
// a fixed master, that topology is published immediately.
func New(cfg *conf.ProxyConfig, tlsConfig *tls.Config, log *slog.Logger, watch *topology.Watch) *Source {
	addresses := address.NewMap(cfg.ClusterAddressMap)
	redis := redissentinel.NewFollower(cfg.Group, cfg.Sentinels, addresses, watch, log)
	s := &Source{
		cfg: cfg, tls: tlsConfig, log: log, addresses: addresses, watch: watch, group: newGroupChoice(cfg.Sentinels, addresses, watch, redis),
		failures: map[string]Failure{}, leaderless: map[string]string{}, roles: newRoleChecks(),
	}
	s.sentinels.configure(cfg.Sentinels)
	if len(cfg.Sentinels) > 0 {
		s.Member = memberOf(cfg)
	}
	if len(cfg.Sentinels) > 0 && (cfg.Consistency == "fresh" || cfg.Consistency == "strong") {
		s.Contact = contact.New(watch, len(s.group.configured), time.Now())
	}
	if len(cfg.Cluster) > 0 {
		s.cluster = newClusterWatch(s)
	}
	if cfg.Master != "" {
		s.fixed = staticTopology(cfg)
		watch.Offer(addresses.Topology(s.fixed))
	}
	return s
}

// Run calls publish with each new Map until ctx is done. It follows all sentinels concurrently, so the
// first one to know of a change delivers it, and the loss of one causes no delay.
func (s *Source) Run(ctx context.Context, publish func(Map)) {
	if s.cluster != nil {
		s.cluster.run(ctx, publish)
		return
	}
	defer s.roles.stop()
	defer s.watchers.Wait()
	if s.File != "" && len(s.cfg.Sentinels) > 0 {
		s.useFile(ctx)
	}
	defer time.AfterFunc(MajorityWait, s.group.endWait).Stop()
	for _, addr := range s.sentinels.addrs() {
		s.watchers.Go(func() { s.watchSentinel(ctx, addr) })
	}
	for {
		t, changed := s.watch.Next()
		if t != nil {
			publish(Map{Shards: []*topology.Topology{t}})
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// State returns what the next process needs to continue with the same group after a reload.
func (s *Source) State() State {
	state := s.group.known()
	state.Sentinels = s.sentinels.addrs()
	state.Name, state.Redis = s.cfg.Group, s.group.redis.State()
	state.FollowedRedis = s.group.redis.WasFollowed()
	state.OtherProxiesKnownAt = s.OtherProxies.sentinels()
	return state
}

// Inherit restores the previous process's State, unless the configuration now names another group. It
// reports whether it did, and must be called before Run.
func (s *Source) Inherit(state State) bool {
	if state.FollowedRedis {
		s.group.redis.MarkFollowed()
	}
	if s.cfg.SentinelKind != "redis" {
		s.group.inherit(state, s.cfg.Group)
	}
	if s.group.known().Topology == nil && !s.inheritRedis(state) {
		return false
	}
	s.sentinels.inherit(state.Sentinels)
	for _, addr := range state.OtherProxiesKnownAt {
		s.OtherProxies.note(addr, true)
	}
	return true
}

// Connected returns the addresses of the sentinels that currently report the topology.
func (s *Source) Connected() []string { return s.sentinels.connected() }

// staticTopology builds the topology from the master and replicas directives.
func staticTopology(cfg *conf.ProxyConfig) *topology.Topology {
	t := &topology.Topology{Phase: topology.Stable, Version: 1, Master: topology.Node{Addr: cfg.Master, Up: true}}
	for _, addr := range cfg.Replicas {
		t.Replicas = append(t.Replicas, topology.Node{Addr: addr, Up: true})
	}
	return t
}

// Timing of connections to sentinels.
const (
	sentinelSilence = 3 * time.Second // read timeout; sentinels report every second
	sentinelRetry   = 250 * time.Millisecond
)

const (
	// MajorityWait is how long a starting proxy waits for a majority of its sentinels to answer.
	MajorityWait = time.Second
	// unconfirmedFor is how long the proxy stays connected to a sentinel without confirmation that the
	// sentinel monitors the right group, and not another group of the same name. The proxy then
	// reconnects, because a stale DNS record may have led it to the wrong sentinel.
	unconfirmedFor = 2 * time.Second
)

// errReconnect makes the proxy reconnect to a sentinel. It is returned when the time unconfirmedFor
// has passed and the proxy is still not sure that the sentinel monitors the right group, and after an overdue report.
var errReconnect = errors.New("reconnecting, in case the address led to the wrong sentinel or its reports are old")

// learnSentinels takes the list of sentinels that one sentinel has reported, and starts to watch those
// that the proxy did not know yet.
func (s *Source) learnSentinels(ctx context.Context, from string, names []string) {
	for _, addr := range s.sentinels.heard(from, names) {
		s.watchers.Go(func() { s.watchSentinel(ctx, addr) })
	}
	if !s.group.known().Confirmed { // without a majority the group may be the wrong one, so do not write its sentinels to the configuration file
		return
	}
	if now := s.sentinels.replacement(); now != nil {
		s.log.Info("the sentinels have changed; the proxy now uses the listed addresses", "sentinels", strings.Join(now, " "))
		s.reportSentinels(now)
	}
}

// watchSentinel follows one sentinel until the proxy stops, or the sentinel is gone permanently.
func (s *Source) watchSentinel(ctx context.Context, addr string) {
	if s.OnEcho != nil {
		pinging, stop := context.WithCancel(ctx)
		defer stop()
		s.watchers.Go(func() { s.pingSentinel(pinging, addr) })
	}
	for ctx.Err() == nil {
		err := s.followTopology(ctx, addr)
		if ctx.Err() != nil {
			return
		}
		if errors.Is(err, errReconnect) {
			continue
		}
		if !IsOtherGroup(err) {
			s.group.lost(addr)
		}
		gone, configured := s.sentinels.lost(addr)
		if gone {
			s.OtherProxies.note(addr, false)
		}
		if gone && !configured {
			s.forgetSentinel(addr)
			return
		}
		if s.SetError(addr, err.Error()) {
			s.log.Warn("cannot get the group's topology from sentinel", "sentinel", addr, "err", err)
		}
		select {
		case <-time.After(sentinelRetry):
		case <-ctx.Done():
		}
	}
}

// dialSentinel connects to a sentinel and logs in. The timeout applies to each later reply.
func (s *Source) dialSentinel(ctx context.Context, addr string, o dial.Options) (*dial.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, sentinelSilence)
	defer cancel()
	o.User, o.Password, o.TLS = s.UserFor(s.cfg.SentinelUser), s.cfg.SentinelPass, s.tls
	return dial.Dial(ctx, addr, o)
}

// ownAddr returns the address by which an operator can find this proxy; nobody dials it. local is the IP address from
// which the proxy reaches a sentinel. It stands in for a bind address that is the same on every machine.
func ownAddr(cfg *conf.ProxyConfig, local string) string {
	host := local
	for _, bind := range cfg.Bind {
		if ip := net.ParseIP(bind); ip != nil && !ip.IsUnspecified() && ip.IsLoopback() == net.ParseIP(local).IsLoopback() {
			host = ip.String()
			break
		}
	}
	return net.JoinHostPort(cmp.Or(cfg.Container.Name, host), strconv.Itoa(cmp.Or(cfg.Port, cfg.TLS.Port)))
}

// followTopology connects to a sentinel and takes every topology that it reports. A sentinel that does
// not know HOLDFAST WATCH is followed as a Redis Sentinel.
func (s *Source) followTopology(ctx context.Context, addr string) error {
	c, err := s.dialSentinel(ctx, addr, dial.Options{Timeout: sentinelSilence})
	if err != nil {
		return err
	}
	defer c.Close()
	defer s.setLeaderless(addr, "")
	hello, err := c.Do(ctx, append(protocol.DeclareArgs(), protocol.CapRedirects, protocol.CapCursors, protocol.CapVersions)...)
	if c.Broken() != nil { // ignore an error reply: the user's ACL may allow only HOLDFAST WATCH
		return err
	}
	capabilities := strings.Fields(hello.Pairs()["capa"].Text)
	c.Send(s.watchArgs(capabilities, c.LocalHost())...)
	watching, hangUp := context.WithCancel(context.WithoutCancel(ctx))
	defer hangUp()
	defer context.AfterFunc(ctx, func() {
		if slices.Contains(capabilities, protocol.CapRelease030) {
			c.Interject("QUIT") // or the sentinel would expect this proxy back, and CLIENT KILL would miss its answer
		}
		hangUp()
	})()
	began := time.Now()
	for previous := began; ; {
		v, err := c.Receive(watching)
		now := time.Now()
		switch {
		case isUnknownCommand(v):
			return s.followRedis(ctx, addr, c)
		case strings.HasPrefix(v.Text, "ERR No such master"):
			return fmt.Errorf("it does not monitor group %q: see group in the proxy's configuration, and the [[monitor]] tables in the sentinel's configuration", s.cfg.Group)
		case err != nil:
			return err
		case s.cfg.SentinelKind == "redis":
			return errRedisOnly
		}
		t, err := topology.Unmarshal([]byte(v.Text))
		if err != nil {
			return err
		}
		before := s.group.known()
		isStranger := before.Confirmed && !before.has(t)
		s.OtherProxies.note(addr, t.OtherProxies && !isStranger) // before the topology, which releases the requests that wait
		if err := s.noteStranger(addr, s.group.hear(addr, t)); err != nil {
			return err
		}
		if slices.Contains(capabilities, protocol.CapRelease030) {
			c.Tell("PING")
		}
		if s.SetError(addr, "") {
			s.log.Info("connected to sentinel", "sentinel", addr)
		}
		s.setLeaderless(addr, t.Leaderless)
		group := s.group.known()
		if group.has(t) && !group.Topology.Newer(t) {
			if t.Missed && s.OnMissed != nil {
				s.OnMissed(t.Epoch)
			}
			for _, text := range t.Redirects {
				r, _ := protocol.ParseRedirect(text)
				resolver.Default.Redirect(r.Host, cmp.Or(s.addresses[r.To], r.To), r.From)
			}
		}
		if s.Contact != nil && (contact.Elapsed(previous, now) > contact.Overdue || s.Contact.NoteRunning(now).After(previous)) {
			return errReconnect // the reports behind this one may be just as old
		}
		if previous = now; group.has(t) {
			s.Contact.NoteReport(cmp.Or(hello.Pairs()["id"].Text, addr), t, now)
			s.learnSentinels(ctx, addr, s.addresses.Each(t.Sentinels))
		} else {
			s.sentinels.heard(addr, nil)
		}
		if !(group.Confirmed && group.has(t)) && time.Since(began) > unconfirmedFor {
			return errReconnect
		}
	}
}
