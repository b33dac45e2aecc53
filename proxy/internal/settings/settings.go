// Package settings keeps the effective configuration of a proxy.
//
// Directives that concern clients, such as maxclients, are called endpoint settings
// (protocol.IsEndpointSetting). The proxy enforces them, so a CONFIG SET of one has to take effect in
// the proxy too:
//
//  1. The master checks and executes CONFIG SET. The proxy that passed it on applies the values before it
//     replies. With plain Redis and nodes of earlier releases, other proxies do not learn the values.
//  2. A master with protocol.CapSettings stores the values for the group, and reports them to every proxy.
//     The reported values replace the CONFIG SET values that a proxy had before.
//  3. The values override the proxy's configuration file. A reload passes them to the new proxy process.
package settings

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"runtime"
	"sync"
	"sync/atomic"

	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/proxy/internal/route"
)

// Config is the proxy's configuration with the values from CONFIG SET applied on top. It is immutable.
type Config struct {
	conf.ProxyConfig
	Overrides protocol.EndpointSettings

	MaxMemoryClients int64 // the master's maxmemory-clients in bytes; 0: no limit
	LimitsOutput     bool  // ordinary clients have an output buffer limit
	ClientLimit      int64 // maxclients, or less if there are too few file descriptors; 0: no limit
	DedicatedLimit   int64 // maximum number of single-client node connections that the open file limit allows; 0 if no limit is known
	PortLimit        int64 // maximum number of subscribers' own connections to one node that the local ports allow
}

// Settings keeps the effective configuration up to date. It is safe for concurrent use.
type Settings struct {
	Policy   route.Policy  // which nodes serve reads
	Loops    int           // the number of event loops
	OnChange func(*Config) // receives each new configuration; must be set before Add or Run

	OnPause        func(protocol.Pause) // receives the group's CLIENT PAUSE with each of the master's reports; must be set before Run
	OnMonitor      func(bool)           // likewise, whether a client of any proxy runs MONITOR
	OnUnsubscribed func()               // is called when the reports end; must be set before Run

	Loaded *conf.Settings[conf.ProxyConfig] // knows where the startup values came from

	DefaultUserOff atomic.Bool // as the master last reported
	Site           Site

	startup   *conf.ProxyConfig
	log       *slog.Logger
	effective atomic.Pointer[Config]

	mu      sync.Mutex         // serializes changes
	restart context.CancelFunc // cancels the subscription to the master's settings, so that Run renews it; may be nil
}

// New returns the settings of a proxy that was started with cfg.
func New(cfg *conf.ProxyConfig, log *slog.Logger) (*Settings, error) {
	policy, err := policyOf(cfg)
	if err != nil {
		return nil, err
	}
	s := &Settings{Policy: policy, Loops: loopCount(cfg), Loaded: conf.Of(*cfg), startup: cfg, log: log}
	first, err := s.derive(nil)
	s.effective.Store(first)
	return s, err
}

func policyOf(cfg *conf.ProxyConfig) (route.Policy, error) {
	// Fresh reads at replicas rely on epochs, which only a group with sentinels can have.
	if cfg.Consistency == "strong" || cfg.Consistency == "fresh" && len(cfg.Sentinels) == 0 {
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

// loopCount returns the number of event loops. The default leaves half of the cores to the kernel and
// other processes, such as the node of holdfast serve.
func loopCount(cfg *conf.ProxyConfig) int {
	if cfg.EventLoops > 0 {
		return cfg.EventLoops
	}
	return max(1, runtime.GOMAXPROCS(0)/2)
}

// Current returns the effective configuration. It costs one atomic load.
func (s *Settings) Current() *Config { return s.effective.Load() }

// derive returns the proxy's startup configuration with the given CONFIG SET values applied.
func (s *Settings) derive(overrides protocol.EndpointSettings) (*Config, error) {
	merged := conf.Of(*s.startup)
	var clientMemory int64
	for name, value := range overrides {
		if name == "maxmemory-clients" { // a node directive, which ProxyConfig has no field for
			parsed, _ := conf.Lookup(conf.Node, name).Parse(value, nil)
			clientMemory, _ = parsed.(int64) // negative for a percentage; the master later reports it in bytes
		} else if err := merged.Put(conf.Pair{Name: name, Value: value}); err != nil {
			s.log.Warn("ignoring a CONFIG SET value that is invalid for the proxy", "err", err)
		}
	}
	cfg := &Config{ProxyConfig: *merged.Config(), Overrides: overrides, MaxMemoryClients: max(clientMemory, 0)}
	cfg.LimitsOutput = cfg.OutputLimits.Normal.Hard > 0 || cfg.OutputLimits.Normal.Soft > 0
	cfg.PortLimit = localPorts() / 2 // a closed connection keeps its port for a minute, and its successor needs another
	return cfg, cfg.fitClients(s.log)
}

// apply replaces the effective configuration with the startup configuration plus the given CONFIG SET
// values. The caller must hold s.mu.
func (s *Settings) apply(overrides protocol.EndpointSettings) {
	if maps.Equal(overrides, s.Current().Overrides) {
		return
	}
	cfg, err := s.derive(overrides)
	if err != nil {
		s.log.Warn("cannot apply CONFIG SET values to the proxy", "err", err)
		return
	}
	s.effective.Store(cfg)
	s.OnChange(cfg)
	s.Loaded.LogNew(s.NotInForce(), s.log.Warn)
	s.log.Info("CONFIG SET at the endpoint overrides this proxy's configuration: values that clients have set take precedence over its file", "settings", overrides)
}

// Add applies settings from a client's CONFIG SET or from the previous process. A settings report that
// is on its way from the master may be older than these values, so Add restarts the subscription,
// which discards that report and requests a new one.
func (s *Settings) Add(values protocol.EndpointSettings) {
	if len(values) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	overrides := protocol.EndpointSettings{}
	maps.Copy(overrides, s.Current().Overrides)
	for name, value := range values {
		overrides.Set(name, value)
	}
	s.apply(overrides)
	if s.restart != nil {
		s.restart()
	}
}

// Renew discards the report that may be on its way from the master, and requests a new one.
func (s *Settings) Renew() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.restart != nil {
		s.restart()
	}
}

// Show returns the value that CONFIG GET should report for a setting that the proxy enforces. atMaster
// is the master's own value of that setting.
func (c *Config) Show(name, atMaster string) string {
	master := conf.Of(c.ProxyConfig)
	if master.Put(conf.Pair{Name: name, Value: atMaster}) != nil {
		return atMaster
	}
	shown, m := c.ProxyConfig, master.Config()
	shown.MaxClients = int(c.ClientLimit)
	shown.OutputLimits.Replica = m.OutputLimits.Replica
	// Show the lower of the proxy's and the master's size limits, because a request has to pass both.
	shown.ProtoMaxBulkLen = min(c.ProtoMaxBulkLen, m.ProtoMaxBulkLen)
	shown.ClientQueryBufferMax = min(c.ClientQueryBufferMax, m.ClientQueryBufferMax)
	text, _ := conf.Of(shown).Value(name)
	return text
}

// Commanded returns the values of CONFIG SET.
func (c *Config) Commanded() (pairs []conf.Pair) {
	for name, value := range c.Overrides {
		pairs = append(pairs, conf.Pair{Name: name, Value: value})
	}
	return pairs
}

// NotInForce returns a warning for each line of the configuration that is overridden.
func (s *Settings) NotInForce() []string { return s.Loaded.NotInForce(s.Current().Commanded()...) }
