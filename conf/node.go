package conf

import "time"

// NodeConfig is the configuration of `holdfast node`. Redis directives that have no effect in Holdfast
// have no field here; inertTable lists them.
type NodeConfig struct {
	Common
	Serving
	Admin string `conf:"admin"` // host:port of /metrics and /healthz; empty: none

	AdaptiveScheduling bool `conf:"adaptive-scheduling"` // use SCHED_BATCH under load

	ACLFile      string   `conf:"aclfile"`
	ACLLogMaxLen int      `conf:"acllog-max-len"`
	ACLPubSub    string   `conf:"acl-pubsub-default"` // allchannels | resetchannels
	Users        []string `conf:"user"`               // one ACL user per entry, such as "alice on >secret ~* +@all"

	// These settings govern the node's part in failovers, the acknowledgement of writes, time limits
	// and shutdown.
	Managed           string        `conf:"managed"`      // whether sentinels assign the node's role: auto | yes | no
	ControlPort       int           `conf:"control-port"` // port for the sentinels' probes; see EffectiveControlPort
	WriteAcks         int           `conf:"write-acks"`   // replicas that must acknowledge a write; ignored if sentinels manage the node
	WriteAcksTimeout  time.Duration `conf:"write-acks-timeout"`
	WriteAcksDurable  bool          `conf:"write-acks-durable"`
	BusyReply         time.Duration `conf:"busy-reply-threshold"` // script run time after which clients get -BUSY; 0: never
	BusyScriptLimit   time.Duration `conf:"busy-script-limit"`    // script run time after which the sentinels intervene; 0: no limit
	BusyCommandLimit  time.Duration `conf:"busy-command-limit"`   // command run time after which a read is ended, or the master is replaced; 0: no limit
	ShutdownTimeout   time.Duration `conf:"shutdown-timeout"`
	ShutdownOnSigint  []string      `conf:"shutdown-on-sigint"`
	ShutdownOnSigterm []string      `conf:"shutdown-on-sigterm"`
	OOMScoreAdj       string        `conf:"oom-score-adj"`        // no | yes | relative | absolute
	OOMScores         []int         `conf:"oom-score-adj-values"` // scores for a master, a replica and a background process

	// Replication.
	ReplicaOf              string        `conf:"replicaof"` // host:port of the master; empty if this node is a master
	MasterUser             string        `conf:"masteruser"`
	MasterAuth             string        `conf:"masterauth"`
	BindSourceAddr         string        `conf:"bind-source-addr"`
	ReplicaServeStaleData  bool          `conf:"replica-serve-stale-data"`
	PropagationErrors      string        `conf:"propagation-error-behavior"`
	ReplicaReadOnly        bool          `conf:"replica-read-only"`
	ReplicaIgnoreMaxMemory bool          `conf:"replica-ignore-maxmemory"`
	ReplicaPriority        int           `conf:"replica-priority"` // lower values are preferred as the next master; 0: never promoted
	ReplicaAnnounceIP      string        `conf:"replica-announce-ip"`
	ReplicaAnnouncePort    int           `conf:"replica-announce-port"`
	ReplicaAnnounced       bool          `conf:"replica-announced"`
	ReplTimeout            time.Duration `conf:"repl-timeout"`
	ReplPingPeriod         time.Duration `conf:"repl-ping-replica-period"`
	ReplSyncDelay          time.Duration `conf:"repl-diskless-sync-delay"`
	ReplSyncMaxReplicas    int           `conf:"repl-diskless-sync-max-replicas"`
	ReplBacklogSize        int64         `conf:"repl-backlog-size"`
	ReplBacklogMaxSize     int64         `conf:"repl-backlog-max-size"`
	ReplBacklogTTL         time.Duration `conf:"repl-backlog-ttl"`
	MinReplicasToWrite     int           `conf:"min-replicas-to-write"`
	MinReplicasMaxLag      time.Duration `conf:"min-replicas-max-lag"`
	CompareInterval        time.Duration `conf:"compare-interval"` // 0: never

	// Keyspace and memory.
	Databases             int    `conf:"databases"`
	Hz                    int    `conf:"hz"`
	DynamicHz             bool   `conf:"dynamic-hz"`
	ActiveRehashing       bool   `conf:"activerehashing"`
	ActiveDefrag          bool   `conf:"activedefrag"`
	DefragIgnoreBytes     int64  `conf:"active-defrag-ignore-bytes"`
	DefragThresholdLower  int    `conf:"active-defrag-threshold-lower"`
	DefragThresholdUpper  int    `conf:"active-defrag-threshold-upper"`
	DefragCycleMin        int    `conf:"active-defrag-cycle-min"`
	DefragCycleMax        int    `conf:"active-defrag-cycle-max"`
	ActiveExpireEffort    int    `conf:"active-expire-effort"`
	MaxMemory             int64  `conf:"maxmemory"` // bytes; 0: no limit
	MaxMemoryPolicy       string `conf:"maxmemory-policy"`
	MaxMemorySamples      int    `conf:"maxmemory-samples"`
	MaxMemoryTenacity     int    `conf:"maxmemory-eviction-tenacity"`
	MaxMemoryClients      int64  `conf:"maxmemory-clients"` // bytes; negative: percent of maxmemory
	LFULogFactor          int    `conf:"lfu-log-factor"`
	LFUDecayTime          int    `conf:"lfu-decay-time"`
	TrackingTableMaxKeys  int    `conf:"tracking-table-max-keys"`
	LazyEviction          bool   `conf:"lazyfree-lazy-eviction"`
	LazyExpire            bool   `conf:"lazyfree-lazy-expire"`
	LazyServerDel         bool   `conf:"lazyfree-lazy-server-del"`
	NotifyKeyspaceEvents  string `conf:"notify-keyspace-events"`
	HashMaxListpackCount  int    `conf:"hash-max-listpack-entries"`
	HashMaxListpackValue  int64  `conf:"hash-max-listpack-value"`
	ListMaxListpackSize   int    `conf:"list-max-listpack-size"`
	SetMaxIntsetCount     int    `conf:"set-max-intset-entries"`
	SetMaxListpackCount   int    `conf:"set-max-listpack-entries"`
	SetMaxListpackValue   int    `conf:"set-max-listpack-value"`
	ZsetMaxListpackCount  int    `conf:"zset-max-listpack-entries"`
	ZsetMaxListpackValue  int64  `conf:"zset-max-listpack-value"`
	HLLSparseMaxBytes     int64  `conf:"hll-sparse-max-bytes"`
	StreamNodeMaxBytes    int64  `conf:"stream-node-max-bytes"`
	StreamNodeMaxEntries  int    `conf:"stream-node-max-entries"`
	SanitizeDumpPayload   string `conf:"sanitize-dump-payload"` // no | yes | clients
	StopWritesOnSaveError bool   `conf:"stop-writes-on-bgsave-error"`

	// Persistence.
	Save                   []SavePoint `conf:"save"` // empty: no automatic snapshots
	DBFilename             string      `conf:"dbfilename"`
	RDBCompression         bool        `conf:"rdbcompression"`
	KeySaveDelay           int         `conf:"rdb-key-save-delay"` // artificial delay per saved key, in microseconds
	KeyLoadDelay           int         `conf:"key-load-delay"`     // artificial delay per loaded key, in microseconds
	AppendOnly             bool        `conf:"appendonly"`
	AppendFilename         string      `conf:"appendfilename"`
	AppendDirname          string      `conf:"appenddirname"`
	AppendFsync            string      `conf:"appendfsync"` // always | everysec | no
	NoFsyncOnRewrite       bool        `conf:"no-appendfsync-on-rewrite"`
	AOFRewritePercentage   int         `conf:"auto-aof-rewrite-percentage"`
	AOFRewriteMinSize      int64       `conf:"auto-aof-rewrite-min-size"`
	AOFLoadTruncated       bool        `conf:"aof-load-truncated"`
	AOFUseRDBPreamble      bool        `conf:"aof-use-rdb-preamble"`
	AOFTimestamps          bool        `conf:"aof-timestamp-enabled"`
	AOFKeepsHistory        bool        `conf:"aof-disable-auto-gc"`
	RenameCommands         []Rename    `conf:"rename-command"`
	EnableProtectedConfigs string      `conf:"enable-protected-configs"` // no | yes | local
	EnableDebugCommand     string      `conf:"enable-debug-command"`     // no | yes | local

	// Continuous backup.
	BackupURL              string        `conf:"backup-url"` // empty: no backup
	BackupCredentials      string        `conf:"backup-credentials"`
	BackupRecipients       []string      `conf:"backup-recipients"`
	BackupInterval         time.Duration `conf:"backup-interval"`
	BackupSnapshotInterval time.Duration `conf:"backup-snapshot-interval"`
	BackupRetention        time.Duration `conf:"backup-retention"` // 0: nothing is deleted

	// How the master connects to its group's source or standby.
	SourceUser         string `conf:"source-user"`
	SourcePasswordFile string `conf:"source-password-file"`
	SourceTLS          string `conf:"source-tls"` // auto | yes | no
	SourceCA           string `conf:"source-ca"`
	SourcePSYNCCommand string `conf:"source-psync-command"`

	// Monitoring.
	SlowlogSlowerThan       time.Duration `conf:"slowlog-log-slower-than"` // run time from which a command enters SLOWLOG; negative: off
	SlowlogMaxLen           int           `conf:"slowlog-max-len"`
	LatencyMonitorThreshold time.Duration `conf:"latency-monitor-threshold"` // shortest event that LATENCY records; 0: off
	LatencyTracking         bool          `conf:"latency-tracking"`
	LatencyPercentiles      []float64     `conf:"latency-tracking-info-percentiles"`
}

// controlOffset is added to a node's client port to get the default control port, on which sentinels
// probe the node.
const controlOffset = 10000

// EffectiveControlPort returns control-port or, if that is 0, the client port (tls-port if port is 0) plus
// 10000. Without a client port it returns 0, which means any free port.
func (c *NodeConfig) EffectiveControlPort() int {
	data := c.Port
	if data == 0 {
		data = c.TLS.Port
	}
	if c.ControlPort != 0 || data == 0 {
		return c.ControlPort
	}
	return data + controlOffset
}
