package conf

import "time"

// ProxyConfig is the configuration of `holdfast proxy`. It names one back end: the fields Sentinels and
// Group, the field Cluster, or the fixed addresses Master and Replicas.
type ProxyConfig struct {
	Common
	Serving
	Admin string `conf:"admin"` // host:port of /metrics and /healthz; empty: none

	Container Container

	// How the proxy finds the master and its replicas.
	Sentinels    []string `conf:"sentinels"` // host:port of each sentinel
	Group        string   `conf:"group"`
	SentinelKind string   `conf:"sentinel-kind"` // auto | holdfast | redis
	SentinelUser string   `conf:"sentinel-user"`
	SentinelPass string   `conf:"sentinel-pass"`
	Master       string   `conf:"master"` // host:port of a fixed master, for use without sentinels
	Replicas     []string `conf:"replicas"`

	// Join is a token, from this directive or JoinFile. It takes the place of Sentinels, Group and the proxy's logins.
	Join     string `conf:"join"`
	JoinFile string `conf:"join-file"`

	// ClusterAddressMap has entries of the form ANNOUNCED=REACHABLE. Despite its name, it applies to every back end.
	ClusterAddressMap []string `conf:"address-map"`

	// Settings for a Redis or Valkey Cluster.
	Cluster          []string `conf:"cluster"`           // host:port of some of its nodes
	ClusterSplit     bool     `conf:"cluster-split"`     // split MGET, MSET and similar commands by slot
	ClusterRehearsal string   `conf:"cluster-rehearsal"` // off | count | refuse

	// The address that moves between the machines of `holdfast serve`. It is not among BindAddrs.
	FloatingAddress     string `conf:"floating-address"`      // as netip.Addr prints it; empty: none
	FloatingAddressHook string `conf:"floating-address-hook"` // the path of a program

	// What happens to a subscriber that may miss messages, unless the back end is a group.
	SubscriberGaps string `conf:"subscriber-gaps"` // allow | close

	// Which nodes serve reads, and how stale their data may be.
	ReadPolicy    string        `conf:"read-policy"` // master | prefer-replica | replica | nearest
	Consistency   string        `conf:"consistency"` // eventual | session | fresh | strong
	MaxReplicaLag time.Duration `conf:"max-replica-lag"`

	// Limits on the requests that wait in the proxy while there is no master. The limits apply to all
	// groups and clients together.
	HoldTimeout     time.Duration `conf:"hold-timeout"`
	HoldMaxBytes    int64         `conf:"hold-max-bytes"`
	HoldMaxCommands int           `conf:"hold-max-commands"`

	// Settings for the proxy's connections to the nodes. Each connection count is the number of
	// connections from one event loop to one node.
	AuthUser             string        `conf:"auth-user"` // ACL user for the proxy's own requests; clients log in as themselves
	AuthPass             string        `conf:"auth-pass"`
	SharedConnections    int           `conf:"shared-connections"`
	DedicatedMax         int           `conf:"dedicated-max"`
	DedicatedIdle        int           `conf:"dedicated-idle"`
	DedicatedIdleTimeout time.Duration `conf:"dedicated-idle-timeout"`
	ConnectTimeout       time.Duration `conf:"connect-timeout"`
	TCPUserTimeout       time.Duration `conf:"tcp-user-timeout"`

	// CPUScheduling is the Linux scheduling policy of the proxy process: "adaptive", "batch" or "normal".
	CPUScheduling string `conf:"cpu-scheduling"`

	// Limits per client.
	ClientMaxPipeline int           `conf:"client-max-pipeline"`
	ClientHighWater   int64         `conf:"client-high-water"` // bytes of unanswered requests at which reading from the client pauses
	ClientRateLimit   int           `conf:"client-rate-limit"` // commands a second; 0: off
	ClientRateBurst   int           `conf:"client-rate-burst"`
	DrainTimeout      time.Duration `conf:"drain-timeout"`

	// LoadBalanced says whether clients can reach another proxy by reconnecting: "auto", "yes" or "no".
	LoadBalanced string `conf:"load-balanced"`

	// ShutdownDelay is how long the proxy keeps serving after it was told to stop.
	ShutdownDelay time.Duration `conf:"shutdown-delay"`
}
