package proxy

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/conf"
	"holdfast/election/topology"
)

// Directives that concern clients, such as maxclients, are called endpoint settings
// (protocol.IsEndpointSetting). The proxy enforces them, so a CONFIG SET of one has to take effect in
// the proxy too:
//
//  1. The master checks and executes CONFIG SET. The proxy that passed it on applies the values before it
//     replies. With plain Redis and nodes of earlier releases, other proxies do not learn the values.
//  2. A master with protocol.CapSettings stores the values for the group, and reports them to every proxy.
//     The reported values replace the CONFIG SET values that a proxy had before.
//  3. The values override the proxy's configuration file. A reload passes them to the new proxy process.

// effectiveConfig is the proxy's configuration with the values from CONFIG SET applied on top. It is
// immutable.
type effectiveConfig struct {
	conf.ProxyConfig
	overrides protocol.EndpointSettings

	maxMemoryClients int64 // the master's maxmemory-clients in bytes; 0: no limit
	limitsOutput     bool  // ordinary clients have an output buffer limit
	maxClients       int64 // maxclients, or less if there are too few file descriptors; 0: no limit
	maxDedicated     int64 // maximum number of single-client node connections that the open file limit allows; 0 if no limit is known
}

// settings keeps the effective configuration up to date.
type settings struct {
	proxy     *Proxy
	effective atomic.Pointer[effectiveConfig]

	mu      sync.Mutex         // serializes changes
	restart context.CancelFunc // cancels the subscription to the master's settings, so that settings.run renews it; may be nil
}

const (
	settingsRetry   = time.Second      // delay before resubscribing to the master's settings after a transient failure
	settingsRefused = time.Minute      // delay before resubscribing if the master rejects the proxy's user or cannot report its settings
	settingsRenewal = 10 * time.Minute // how often the subscription to the master's settings is renewed
)

// current returns the effective configuration. It costs one atomic load.
func (s *settings) current() *effectiveConfig { return s.effective.Load() }

// init sets the effective configuration to the one that the proxy was started with, without overrides.
func (s *settings) init(p *Proxy) error {
	s.proxy = p
	cfg, err := s.derive(nil)
	s.effective.Store(cfg)
	return err
}

// derive returns the proxy's startup configuration with the given CONFIG SET values applied.
func (s *settings) derive(overrides protocol.EndpointSettings) (*effectiveConfig, error) {
	merged := conf.Of(*s.proxy.cfg)
	var clientMemory int64
	for name, value := range overrides {
		if name == "maxmemory-clients" { // a node directive, which ProxyConfig has no field for
			parsed, _ := conf.Lookup(conf.Node, name).Parse(value, nil)
			clientMemory, _ = parsed.(int64) // negative for a percentage; the master later reports it in bytes
		} else if err := merged.Put(conf.Pair{Name: name, Value: value}); err != nil {
			s.proxy.log.Warn("ignoring a CONFIG SET value that is invalid for the proxy", "err", err)
		}
	}
	cfg := &effectiveConfig{ProxyConfig: *merged.Config(), overrides: overrides, maxMemoryClients: max(clientMemory, 0)}
	cfg.limitsOutput = cfg.OutputLimits.Normal.Hard > 0 || cfg.OutputLimits.Normal.Soft > 0
	return cfg, cfg.fitClients(s.proxy.log)
}

// apply replaces the effective configuration with the startup configuration plus the given CONFIG SET
// values. The caller must hold s.mu.
func (s *settings) apply(overrides protocol.EndpointSettings) {
	if maps.Equal(overrides, s.current().overrides) {
		return
	}
	p := s.proxy
	cfg, err := s.derive(overrides)
	if err != nil {
		p.log.Warn("cannot apply CONFIG SET values to the proxy", "err", err)
		return
	}
	s.effective.Store(cfg)
	p.server.SetKeepAlive(cfg.TCPKeepalive)
	p.eachLoop((*loop).closeIdle)
	p.eachLoop(func(l *loop) { l.memory.run() })
	p.log.Info("CONFIG SET at the endpoint overrides this proxy's configuration: values that clients have set take precedence over its file", "settings", overrides)
}

// add applies settings from a client's CONFIG SET or from the previous process. A settings report that
// is on its way from the master may be older than these values, so add restarts the subscription,
// which discards that report and requests a new one.
func (s *settings) add(values protocol.EndpointSettings) {
	if len(values) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	overrides := protocol.EndpointSettings{}
	maps.Copy(overrides, s.current().overrides)
	for name, value := range values {
		overrides.Set(name, value)
	}
	s.apply(overrides)
	if s.restart != nil {
		s.restart()
	}
}

// run subscribes to the current master's reports of CONFIG SET values, and subscribes again whenever
// the master changes, until the proxy stops.
func (s *settings) run() {
	for p := s.proxy; !p.stopping(); {
		ctx, cancel := context.WithTimeout(context.Background(), settingsRenewal)
		s.mu.Lock()
		s.restart = cancel
		s.mu.Unlock()
		var following sync.WaitGroup
		t := p.watch.Current()
		if t != nil && t.Serves() {
			following.Go(func() { s.follow(ctx, t.Master.Addr) })
		}
		s.awaitOtherMaster(ctx, t)
		cancel()
		following.Wait()
	}
}

// awaitOtherMaster waits until a master is serving that was not serving in the given earlier topology.
// It also returns when ctx ends or the proxy stops.
func (s *settings) awaitOtherMaster(ctx context.Context, last *topology.Topology) {
	for {
		t, changed := s.proxy.watch.Next()
		if t != nil && t.Serves() && (last == nil || !last.Serves() || !sameMaster(t, last)) {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		case <-s.proxy.stop:
			return
		}
	}
}

// follow stays subscribed to the settings of the master at addr, reconnecting as needed, until ctx
// ends.
func (s *settings) follow(ctx context.Context, addr string) {
	for {
		select {
		case <-time.After(s.subscribe(ctx, addr)):
		case <-ctx.Done():
			return
		}
	}
}

// subscribe connects to the master and applies the settings that it reports until the connection ends.
// It returns the delay before the next attempt.
func (s *settings) subscribe(ctx context.Context, addr string) (retry time.Duration) {
	link := nodeLink{p: s.proxy, addr: addr, as: s.proxy.own}
	defer link.close()
	connecting, cancel := context.WithTimeout(ctx, max(s.proxy.cfg.ConnectTimeout, controlTimeout))
	defer cancel()
	err := link.connect(connecting)
	switch _, refused := errors.AsType[resp.Error](err); {
	case refused:
		return settingsRefused
	case err != nil || link.conn.Broken() != nil:
		return settingsRetry
	case !link.hello.Can(protocol.CapSettings):
		return settingsRefused
	}
	link.conn.Send(protocol.SettingsArgs()...)
	for {
		report, err := link.conn.Receive(ctx)
		if err != nil {
			return settingsRetry
		}
		s.mu.Lock()
		if ctx.Err() == nil { // skip settings that may predate a client's CONFIG SET; settings.add cancels ctx in that case
			s.apply(protocol.ParseEndpointSettings(report))
		}
		s.mu.Unlock()
	}
}

var (
	configSetCommand = command.Named("config|set")
	configGetCommand = command.Named("config|get")
	resetStatCommand = command.Named("config|resetstat")
)

// noticeSet extends x, the reply hooks of a CONFIG SET request, so that the proxy applies the settings
// that concern its clients once the master has accepted them.
func (s *settings) noticeSet(x *extra, request []byte) *extra {
	v, _ := resp.Parse(request)
	values := protocol.EndpointSettings{}
	for i := 2; i+1 < len(v.Elems); i += 2 {
		values.Set(v.Elems[i].Text, v.Elems[i+1].Text)
	}
	next := x.onReply
	x.onReply = func(reply []byte) ([]byte, bool) {
		if reply[0] == '+' {
			s.add(values)
		}
		return next(reply)
	}
	return x
}

// correctGet rewrites the master's reply to CONFIG GET, so that the settings enforced by the proxy,
// such as maxclients, show the values that apply to this proxy's clients.
func (s *settings) correctGet(reply []byte) (corrected []byte, replace bool) {
	v, err := resp.Parse(reply)
	if err != nil || len(v.Elems) == 0 || len(v.Elems)%2 != 0 {
		return nil, false
	}
	_, body := cutLine(reply)
	corrected = slices.Clone(reply[:len(reply)-len(body)]) // the header of an array or a map
	for pair := range slices.Chunk(v.Elems, 2) {
		name, value := pair[0].Text, pair[1].Text
		if protocol.IsEndpointSetting(name) {
			value, replace = s.current().show(name, value), true
		}
		corrected = resp.AppendBulkString(resp.AppendBulkString(corrected, name), value)
	}
	return corrected, replace
}

// show returns the value that CONFIG GET should report for a setting that the proxy enforces. atMaster
// is the master's own value of that setting.
func (c *effectiveConfig) show(name, atMaster string) string {
	master := conf.Of(c.ProxyConfig)
	if master.Put(conf.Pair{Name: name, Value: atMaster}) != nil {
		return atMaster
	}
	shown, m := c.ProxyConfig, master.Config()
	shown.MaxClients = int(c.maxClients)
	shown.OutputLimits.Replica = m.OutputLimits.Replica
	// Show the lower of the proxy's and the master's size limits, because a request has to pass both.
	shown.ProtoMaxBulkLen = min(c.ProtoMaxBulkLen, m.ProtoMaxBulkLen)
	shown.ClientQueryBufferMax = min(c.ClientQueryBufferMax, m.ClientQueryBufferMax)
	text, _ := conf.Of(shown).Value(name)
	return text
}

// A client needs one file descriptor, and a second one while it has a dedicated connection (a node
// connection of its own). The event loops terminate if accept finds no free descriptor, so the proxy
// limits both kinds of connection. Clients have priority: if the open file limit does not allow two
// descriptors per client, fewer dedicated connections are allowed.

const (
	// fewDedicated is the number of file descriptors that each event loop reserves for node
	// connections that serve a single client, unless dedicated-max is set.
	fewDedicated = 1000
	// otherFiles is the number of descriptors reserved for listeners, logs, shared node connections
	// and the event loops.
	otherFiles = 256
)

// fitClients raises the open file limit to cover maxclients clients and their own connections to
// nodes. It stores how many of each the resulting limit allows in c.maxClients and c.maxDedicated.
func (c *effectiveConfig) fitClients(log *slog.Logger) error {
	most := c.MaxClients
	if most <= 0 {
		return nil
	}
	dedicated := loopCount(&c.ProxyConfig) * fewDedicated
	if c.DedicatedMax > 0 {
		dedicated = loopCount(&c.ProxyConfig) * c.DedicatedMax
	} else if most > dedicated {
		// Try to raise the open file limit to two descriptors per client. A failure does not reduce
		// maxclients, so it is not logged.
		_, _ = netio.FitFileLimit(most, most+otherFiles, slog.New(slog.DiscardHandler))
	}
	fit, err := netio.FitFileLimit(most, dedicated, log)
	if err != nil {
		return err
	}
	c.maxClients = int64(fit)
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) == nil {
		c.maxDedicated = max(1, int64(min(limit.Cur, 1<<30))-c.maxClients-otherFiles)
	}
	return nil
}
