package conf

// Directives that several components share. A name has one row per component if the defaults differ.

var (
	yesNoLocal = []string{"no", "yes", "local"}
	logLevels  = []string{"debug", "verbose", "notice", "warning", "nothing"}
	shutdownOn = []string{"default", "save", "nosave", "now", "force"}
	acksPolicy = []string{"degrade", "strict"}
)

var commonTable = []Directive{
	{Name: "bind", Type: List, Default: "127.0.0.1 -::1", Redis: "* -::*", In: Node, Flags: Mutable, Check: fewBinds, Doc: "addresses to listen on. A leading - makes an address optional; * means every IPv4 address, ::* every IPv6 address"},
	{Name: "bind", Type: List, Default: "127.0.0.1 -::1", Redis: "* -::*", In: Sentinel | Proxy, Doc: "addresses to listen on. A leading - makes an address optional; * means every IPv4 address, ::* every IPv6 address"},
	{Name: "port", Type: Port, Default: "6379", In: Node, Flags: Mutable, Doc: "port for clients; 0: no listener without TLS"},
	{Name: "port", Type: Port, Default: "26379", In: Sentinel, Doc: "port of the Sentinel API; 0: no listener without TLS"},
	{Name: "port", Type: Port, Default: "6380", In: Proxy, Doc: "port for clients; 0: no listener without TLS"},
	{Name: "protected-mode", Type: Bool, Default: "yes", In: All, Flags: Mutable, Doc: "while no password is set, accept only clients on this machine"},
	{Name: "unixsocket", Type: String, In: All, Doc: "unix socket to also listen on; empty: none"},
	{Name: "unixsocketperm", Type: Octal, Default: "0", Max: 0o777, In: All, Doc: "permissions of the Unix socket, in octal; 0: determined by the umask"},
	{Name: "password", Type: Lines, In: All, Flags: Secret, Doc: "the group's password: it protects every port, and the components use it to authenticate to each other. If several are given, all are accepted and the first is sent. Default: the environment variable HOLDFAST_PASSWORD"},
	{Name: "password-file", Type: String, In: All, Flags: Steady, Doc: "file that holds password, one per line. A reload reads it again. Default: the environment variable HOLDFAST_PASSWORD_FILE"},
	{Name: "password-optional", Type: Bool, Default: "no", In: All, Flags: Steady, Doc: "send and accept password, but do not require it yet: the first step in adding a password to a running group, or in removing it"},
	{Name: "requirepass", Type: String, In: All, Flags: Mutable | Secret, Doc: "password of the default user"},
	{Name: "user", Type: Lines, In: Node | Sentinel, Flags: Repeated | Secret, Doc: "one ACL user: name and rules, as ACL SETUSER takes them"},
	{Name: "aclfile", Type: String, In: Node | Sentinel, Doc: "file of ACL users. It cannot be combined with user lines"},
	{Name: "acllog-max-len", Type: Int, Default: "128", In: Node | Sentinel, Flags: Mutable, OfGroup: true, Doc: "entries that ACL LOG keeps"},
	{Name: "acl-pubsub-default", Type: Enum, Default: "resetchannels", Enum: []string{"allchannels", "resetchannels"}, In: Node | Sentinel, Flags: Mutable, OfGroup: true, Doc: "channels a new user may use: resetchannels (none) or allchannels"},

	{Name: "admin", Type: Addr, In: Node | Sentinel, Flags: Steady, Doc: "address (host:port) on which to serve /metrics and /healthz; empty: none"},
	{Name: "admin", Type: Addr, In: Proxy, Flags: Steady, Doc: "address (host:port) on which to serve /metrics, /healthz and a status page; empty: none"},
	{Name: "loglevel", Type: Enum, Default: "notice", Enum: logLevels, In: All, Flags: Mutable, Doc: "least severe level that is logged: debug, verbose, notice, warning, or nothing"},
	{Name: "logfile", Type: String, In: All, Doc: "file to log to; empty: standard output"},
	{Name: "log-format", Type: Enum, Default: "redis", Enum: []string{"redis", "json"}, In: All, Flags: Steady, Doc: "log format: redis or json (one object per line)"},
	{Name: "pidfile", Type: String, In: All, Doc: "file that holds the process id while the program runs; empty: none"},
	{Name: "daemonize", Type: Bool, Default: "no", In: All, Doc: "run in the background"},
	{Name: "supervised", Type: Enum, Default: "no", Enum: []string{"upstart", "systemd", "auto", "no"}, In: All, Doc: "whether to notify systemd when the component is ready and when it stops: systemd, auto (if systemd expects it), or no. upstart has no effect"},
	{Name: "dir", Type: String, Default: ".", In: Node | Sentinel, Flags: Mutable | Protected, Doc: "directory for all files that the program writes. It is created with permissions 0700 if it is missing"},
	{Name: "dir", Type: String, In: Proxy, Doc: "directory for learned sentinels (empty: beside the configuration file), and for the key of join (empty: the working directory)"},

	{Name: "event-loops", Type: Int, Default: "0", Max: 256, In: Node | Proxy, Flags: Steady, Doc: "threads that serve connections; 0: a quarter of the cores in a node, at most 4, and up to half of them in a proxy, as its load needs"},
	{Name: "adaptive-scheduling", Type: Bool, Default: "yes", In: Node, Flags: Steady, Doc: "while many commands arrive at a time and not all cores are busy, let the kernel schedule the node as a proxy with cpu-scheduling batch, which saves CPU time"},
	{Name: "maxclients", Type: Int, Default: "10000", Min: 1, Max: maxUint32, In: All, Flags: Mutable, Doc: "how many clients may be connected at a time. Further ones are refused with an error"},
	{Name: "timeout", Type: Seconds, Default: "0", Max: maxInt32, In: All, Flags: Mutable, OfGroup: true, Doc: "seconds after which an idle client is disconnected; 0: never"},
	{Name: "tcp-keepalive", Type: Seconds, Default: "300", Max: maxInt32, In: All, Flags: Mutable, OfGroup: true, Doc: "idle seconds before TCP keepalive probes are sent; 0: disabled"},
	{Name: "client-output-buffer-limit", Type: Limits, Default: "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60", In: Node | Proxy, Flags: Mutable | Repeated, OfGroup: true, Doc: "for each class of clients a hard limit, a soft limit, and seconds. A client is disconnected when its unsent replies exceed the hard limit, or the soft limit for that many seconds"},
	{Name: "proto-max-bulk-len", Type: Size, Default: "512mb", Min: 1 << 20, In: Node | Proxy, Flags: Mutable, OfGroup: true, Doc: "largest argument of a command"},
	{Name: "client-query-buffer-limit", Type: Size, Default: "1gb", Min: 1 << 20, In: Node | Proxy, Flags: Mutable, OfGroup: true, Doc: "largest command. A larger one is refused, and its client disconnected"},

	{Name: "availability-zone", Type: String, In: All, Flags: Mutable, Check: zoneName, Doc: "zone of this machine. Acknowledged writes then have a copy outside the master's zone, and read-policy nearest prefers the own zone"},
	{Name: "tls-port", Type: Port, Default: "0", In: Node, Flags: Mutable, Doc: "port for clients that use TLS; 0: none"},
	{Name: "tls-port", Type: Port, Default: "0", In: Sentinel | Proxy, Doc: "port for clients that use TLS; 0: none"},
	{Name: "tls-cert-file", Type: String, In: All, Flags: Mutable | Volatile, Doc: "certificate chain, PEM"},
	{Name: "tls-key-file", Type: String, In: All, Flags: Mutable | Volatile, Doc: "private key, PEM"},
	{Name: "tls-key-file-pass", Type: String, In: All, Flags: Mutable | Secret, Doc: "pass phrase of the private key"},
	{Name: "tls-client-cert-file", Type: String, In: All, Flags: Mutable | Volatile, Doc: "certificate for outgoing connections; empty: tls-cert-file"},
	{Name: "tls-client-key-file", Type: String, In: All, Flags: Mutable | Volatile, Doc: "private key for outgoing connections; empty: tls-key-file"},
	{Name: "tls-client-key-file-pass", Type: String, In: All, Flags: Mutable | Secret, Doc: "pass phrase of the private key for outgoing connections"},
	{Name: "tls-ca-cert-file", Type: String, In: All, Flags: Mutable | Volatile, Doc: "CA certificates for verifying peers, PEM"},
	{Name: "tls-ca-cert-dir", Type: String, In: All, Flags: Mutable | Volatile, Doc: "directory of CA certificates"},
	{Name: "tls-auth-clients", Type: Enum, Default: "yes", Enum: []string{"no", "yes", "optional"}, In: All, Flags: Mutable, Doc: "whether clients must present a certificate: yes, no, or optional (checked if presented)"},
	{Name: "tls-protocols", Type: Words, Enum: []string{"TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"}, In: All, Flags: Mutable, Doc: "versions of TLS to accept: TLSv1, TLSv1.1, TLSv1.2, TLSv1.3. Empty: TLSv1.2 and TLSv1.3"},
	{Name: "tls-session-caching", Type: Bool, Default: "yes", In: All, Flags: Mutable, Doc: "let clients resume sessions"},
	{Name: "tls-auth-clients-user", Type: Enum, Default: "off", Enum: []string{"off", "CN"}, In: Node | Proxy, Flags: Mutable, Doc: "CN: log a client in as the ACL user that its certificate's common name names; off: do not"},
	{Name: "tls-group-ca", Type: String, In: All, Doc: "file made by holdfast ca create. The component issues its own certificate from it, and all links between components use mutual TLS"},
	{Name: "tls-group-optional", Type: Bool, Default: "no", In: All, Flags: Steady, Doc: "with tls-group-ca, also use plain connections with components that lack it: the step between no TLS and TLS in a running group"},
	{Name: "tls-group-names", Type: List, In: All, Flags: Steady, Doc: "further host names and IP addresses for the certificate issued from tls-group-ca, such as a load balancer's"},
	{Name: "tls-group-lifetime", Type: Duration, Default: "2160h", Min: 1000, In: All, Flags: Steady, long: true, Doc: "validity of the certificate issued from tls-group-ca; it is renewed after a third of that"},
	{Name: "tls-replication", Type: Bool, Default: "no", In: All, Flags: Mutable, Doc: "use TLS for connections to nodes, their control ports, and sentinels. All nodes, sentinels and proxies of a group need the same value"},

	{Name: "sentinel-user", Type: String, In: Sentinel | Proxy, Doc: "ACL user for logging in to the sentinels. A sentinel's needs +@holdfast +ping +sentinel|raft, and a proxy's +@holdfast-proxy. Empty: the default user"},
	{Name: "sentinel-pass", Type: String, In: Sentinel | Proxy, Flags: Secret, Doc: "password for logging in to the sentinels"},
}
