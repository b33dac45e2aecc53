package conf

import "time"

// SentinelConfig is the configuration of `holdfast sentinel`. Monitors holds the monitored groups as
// the file describes them. Once a group is stored in the raft log, the stored state takes precedence.
type SentinelConfig struct {
	Common
	Admin string `conf:"admin"` // host:port of /metrics and /healthz; empty: none

	ACLFile      string   `conf:"aclfile"`
	ACLLogMaxLen int      `conf:"acllog-max-len"`
	ACLPubSub    string   `conf:"acl-pubsub-default"` // allchannels | resetchannels
	Users        []string `conf:"user"`               // one ACL user per entry, such as "alice on >secret &* +@all"

	Raft              Raft
	AnnounceIP        string `conf:"announce-ip"`
	AnnouncePort      int    `conf:"announce-port"` // port announced to others; 0: the listening port
	Join              string `conf:"join"`          // host:port of a sentinel whose raft group to join; "": create a new raft group
	ResolveHostnames  bool   `conf:"resolve-hostnames"`
	AnnounceHostnames bool   `conf:"announce-hostnames"`
	DenyScripts       bool   `conf:"deny-scripts-reconfig"` // forbid changing the scripts' paths with SENTINEL SET
	SentinelUser      string `conf:"sentinel-user"`
	SentinelPass      string `conf:"sentinel-pass"`

	ForgetNodesAfter time.Duration `conf:"forget-nodes-after"` // 0: never

	Discovery *Discovery // nil if raft.members, raft.single or join is set

	DefaultAuthPass string // $HOLDFAST_AUTH_PASS, the nodes' password in groups that do not set auth-pass

	Monitors []Monitor // the monitored groups, in the order of the file; their names are unique
}

// Raft is this sentinel's raft configuration. After Load, Listen and Advertise are empty only with
// SentinelConfig.Discovery.
type Raft struct {
	ID        string        `conf:"raft.id"`
	Listen    string        `conf:"raft.listen"`    // host:port that raft listens on; default: this sentinel's address in Members
	Advertise string        `conf:"raft.advertise"` // host:port that other sentinels dial; default: this sentinel's address in Members
	Members   []Member      `conf:"raft.members"`   // the initial raft members; all of them must be given the same list
	Single    bool          `conf:"raft.single"`
	TLS       string        `conf:"raft.tls"`     // auto | no | optional | yes
	Timeout   time.Duration `conf:"raft.timeout"` // heartbeat and election timeout
}

// Monitor is one monitored group of nodes.
type Monitor struct {
	Name     string   `conf:"monitor.name"`
	Master   string   `conf:"monitor.master"`   // host:port of the master when the group is first monitored
	Replicas []string `conf:"monitor.replicas"` // host:port of the other nodes known at the first start

	Quorum          int           `conf:"monitor.quorum"`
	DownAfter       time.Duration `conf:"monitor.down-after-milliseconds"`
	FailoverTimeout time.Duration `conf:"monitor.failover-timeout"`
	ParallelSyncs   int           `conf:"monitor.parallel-syncs"`
	FastDown        bool          `conf:"monitor.fast-down"`
	Promotion       string        `conf:"monitor.promotion"` // safe | available
	Fencing         bool          `conf:"monitor.fencing"`
	Lease           time.Duration `conf:"monitor.lease-milliseconds"`

	WriteAcks       int    `conf:"monitor.write-acks"`
	WriteAcksPolicy string `conf:"monitor.write-acks-policy"` // degrade | strict

	AuthUser string `conf:"monitor.auth-user"`
	AuthPass string `conf:"monitor.auth-pass"`

	NotificationScript   string `conf:"monitor.notification-script"`
	ClientReconfigScript string `conf:"monitor.client-reconfig-script"`
}
