package conf

import "time"

// Config is the set of configuration structs, one for each component. As a type argument, the struct
// selects the component: for example, Load[NodeConfig] accepts the directives of a node.
type Config interface {
	NodeConfig | SentinelConfig | ProxyConfig
}

// Common holds the directives that nodes, sentinels and proxies all accept. Each field's tag is the
// directive's name. This package's tables of Directive values give the defaults, limits and
// descriptions.
type Common struct {
	Bind          []string `conf:"bind"` // listening addresses as written; BindAddrs interprets "-" and "*"
	Port          int      `conf:"port"` // TCP port without TLS; 0: none if tls-port is set, or any free port in tests
	ProtectedMode bool     `conf:"protected-mode"`
	UnixSocket    string   `conf:"unixsocket"`
	UnixPerm      int      `conf:"unixsocketperm"` // file mode of the Unix socket; 0: determined by the umask
	RequirePass   string   `conf:"requirepass"`
	GroupPassword

	LogLevel   string `conf:"loglevel"` // debug | verbose | notice | warning | nothing
	LogFile    string `conf:"logfile"`  // empty: standard output
	LogFormat  string `conf:"log-format"`
	PidFile    string `conf:"pidfile"`
	Daemonize  bool   `conf:"daemonize"`
	Supervised string `conf:"supervised"` // no | systemd | auto | upstart
	Dir        string `conf:"dir"`

	MaxClients   int           `conf:"maxclients"`
	Timeout      time.Duration `conf:"timeout"`       // idle time after which a client is disconnected; 0: never
	TCPKeepalive time.Duration `conf:"tcp-keepalive"` // interval of TCP keepalive probes; 0: off

	Zone string `conf:"availability-zone"` // empty: unknown

	TLS TLS
}

// Serving holds the directives, beyond those in Common, that nodes and proxies share because both
// serve application clients.
type Serving struct {
	EventLoops           int          `conf:"event-loops"` // number of network event loops; 0: chosen automatically
	OutputLimits         OutputLimits `conf:"client-output-buffer-limit"`
	ProtoMaxBulkLen      int64        `conf:"proto-max-bulk-len"`        // bytes
	ClientQueryBufferMax int64        `conf:"client-query-buffer-limit"` // bytes
	AuthClientsUser      string       `conf:"tls-auth-clients-user"`     // off | CN
}

// TLS holds the tls-* directives. Port 0 means that no TLS listener is opened.
type TLS struct {
	Port              int      `conf:"tls-port"`
	CertFile          string   `conf:"tls-cert-file"`
	KeyFile           string   `conf:"tls-key-file"`
	KeyFilePass       string   `conf:"tls-key-file-pass"`
	ClientCertFile    string   `conf:"tls-client-cert-file"` // certificate for outgoing connections; empty: use CertFile
	ClientKeyFile     string   `conf:"tls-client-key-file"`
	ClientKeyFilePass string   `conf:"tls-client-key-file-pass"`
	CACertFile        string   `conf:"tls-ca-cert-file"`
	CACertDir         string   `conf:"tls-ca-cert-dir"`
	AuthClients       string   `conf:"tls-auth-clients"` // no | yes | optional
	Protocols         []string `conf:"tls-protocols"`    // allowed TLS versions; empty: TLSv1.2 and TLSv1.3
	SessionCaching    bool     `conf:"tls-session-caching"`
	Outgoing          bool     `conf:"tls-replication"` // use TLS towards nodes (and a node towards its master)

	GroupCA       string        `conf:"tls-group-ca"` // file with the CA from which the component issues its own certificate
	GroupOptional bool          `conf:"tls-group-optional"`
	GroupNames    []string      `conf:"tls-group-names"`
	GroupLifetime time.Duration `conf:"tls-group-lifetime"`
}

// OutputLimits are the output-buffer limits by class of client.
type OutputLimits struct {
	Normal, Replica, PubSub OutputLimit
}

// OutputLimit disconnects a client whose unsent replies exceed Hard bytes, or exceed Soft bytes continuously
// for SoftFor. 0 disables a limit.
type OutputLimit struct {
	Hard, Soft int64
	SoftFor    time.Duration
}

// SavePoint is one condition of the save directive: a snapshot is due once the time Every has passed
// since the last snapshot and there were at least Changes changes to the data.
type SavePoint struct {
	Every   time.Duration // minimum time since the last snapshot; a whole number of seconds
	Changes int
}

// Rename gives a command another name; an empty To disables it.
type Rename struct {
	From, To string
}

// Member is one sentinel of the raft group: a stable id and the host:port its raft listens at.
type Member struct {
	ID, Addr string
}
