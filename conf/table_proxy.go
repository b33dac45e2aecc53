package conf

// Rows of the proxy.

var proxyTable = []Directive{
	{Name: "sentinels", Type: Addrs, Min: 1, In: Proxy, Doc: "addresses (host:port) of all sentinels"},
	{Name: "group", Type: String, In: Proxy, Doc: "name of the group, as the sentinels monitor it. Required with sentinels"},
	{Name: "master", Type: Addr, Min: 1, In: Proxy, Doc: "without sentinels: address of the master"},
	{Name: "replicas", Type: Addrs, Min: 1, In: Proxy, Doc: "without sentinels: addresses of its replicas"},

	{Name: "read-policy", Type: Enum, Default: "prefer-replica", Enum: []string{"master", "prefer-replica", "replica", "nearest"}, In: Proxy, Flags: Mutable, Doc: "which nodes answer reads: master, replica, prefer-replica (the master only if no replica can), or nearest (the node that answers fastest)"},
	{Name: "consistency", Type: Enum, Default: "session", Enum: []string{"eventual", "session", "strong"}, In: Proxy, Flags: Mutable, Doc: "what a read must see: eventual (data no older than max-replica-lag), session (also all that this proxy has answered), or strong (every answered write)"},
	{Name: "max-replica-lag", Type: Duration, Default: "1s", In: Proxy, Flags: Mutable, Doc: "a replica whose data is older than this answers no reads"},

	{Name: "hold-timeout", Type: Duration, Default: "15s", Max: 300_000, In: Proxy, Flags: Mutable, Doc: "how long a request waits for a master before it is answered -UNAVAILABLE"},
	{Name: "hold-max-bytes", Type: Size, Default: "64mb", Min: 1 << 10, In: Proxy, Flags: Mutable, Doc: "most bytes of held requests, of all clients together"},
	{Name: "hold-max-commands", Type: Int, Default: "100000", Min: 1, Max: maxInt32, In: Proxy, Flags: Mutable, Doc: "most held requests, of all clients together"},

	{Name: "auth-user", Type: String, In: Proxy, Doc: "ACL user for the proxy's own requests to the nodes. It needs +@holdfast +role +info +ping +select +client|id +acl|getuser and, if the nodes are plain Redis, +publish +wait &*. Clients log in as themselves"},
	{Name: "auth-pass", Type: String, In: Proxy, Flags: Secret, Doc: "password of auth-user"},
	{Name: "shared-connections", Type: Int, Default: "1", Min: 1, Max: 64, In: Proxy, Doc: "how many connections the clients share, for each event loop and node"},
	{Name: "dedicated-max", Type: Int, Default: "0", Max: 65_535, In: Proxy, Flags: Mutable, Doc: "most dedicated connections of each event loop; 0: one for each client, as far as the limit of open files allows"},
	{Name: "dedicated-idle", Type: Int, Default: "8", Max: 65_535, In: Proxy, Flags: Mutable, Doc: "how many unused dedicated connections are kept open for the next clients"},
	{Name: "dedicated-idle-timeout", Type: Duration, Default: "60s", In: Proxy, Flags: Mutable, Doc: "an unused dedicated connection is closed after this time"},
	{Name: "connect-timeout", Type: Duration, Default: "1s", Min: 10, Max: 60_000, In: Proxy, Flags: Mutable, Doc: "how long it may take to connect to a node"},
	{Name: "tcp-user-timeout", Type: Duration, Default: "5s", Max: 300_000, In: Proxy, Doc: "a connection to a node is given up when the node's machine has acknowledged no packet for this time; 0: the kernel decides"},

	{Name: "cpu-scheduling", Type: Enum, Default: "batch", Enum: []string{"batch", "normal"}, In: Proxy, Doc: "how the kernel schedules the proxy. batch: it never interrupts a running process for the proxy, which then handles more requests at a time, at less cost; normal: as any other process"},
	{Name: "client-max-pipeline", Type: Int, Default: "10000", Min: 1, Max: maxInt32, In: Proxy, Flags: Mutable, Doc: "how many requests of one client are under way at a time. Further ones wait, so that others get their turn"},
	{Name: "client-high-water", Type: Size, Default: "1mb", Min: 1 << 10, In: Proxy, Flags: Mutable, Doc: "how many bytes of waiting requests the proxy takes from one client. It leaves the rest in the socket until nodes have answered some"},
	{Name: "client-rate-limit", Type: Int, Default: "0", Max: maxInt32, In: Proxy, Flags: Mutable, Doc: "requests that one client may make a second. Further ones wait. 0: no limit"},
	{Name: "client-rate-burst", Type: Int, Default: "100", Min: 1, Max: maxInt32, In: Proxy, Flags: Mutable, Doc: "how many requests of one client may exceed that rate at a time"},
	{Name: "drain-timeout", Type: Duration, Default: "10s", Max: 300_000, In: Proxy, Flags: Mutable, Doc: "how long a proxy that stops waits for the replies to requests that are under way"},
}
