package conf

// Proxy directives.

var proxyTable = []Directive{
	{Name: "sentinels", Type: Addrs, Min: 1, In: Proxy, Doc: "addresses (host:port) of all sentinels"},
	{Name: "group", Type: String, In: Proxy, Doc: "name of the group, as the sentinels monitor it. Required with sentinels"},
	{Name: "join", Type: String, In: Proxy, Flags: Secret, Doc: "a token from holdfast token create, instead of sentinels, group, password and tls-group-ca. Default: the environment variable HOLDFAST_JOIN"},
	{Name: "join-file", Type: String, In: Proxy, Doc: "file that holds the token of join"},
	{Name: "sentinel-kind", Type: Enum, Default: "auto", Enum: []string{"auto", "holdfast", "redis"}, In: Proxy, Doc: "which sentinels to follow: holdfast, redis (also Valkey's), or auto (either, but never back from Holdfast's to Redis's)"},
	{Name: "master", Type: Addr, Min: 1, In: Proxy, Doc: "without sentinels: address of the master"},
	{Name: "replicas", Type: Addrs, Min: 1, In: Proxy, Doc: "without sentinels: addresses of its replicas"},
	{Name: "address-map", Alias: "cluster-address-map", Type: List, In: Proxy, Doc: "where to reach nodes and sentinels that announce unreachable addresses: ANNOUNCED=REACHABLE, both host:port or both a host"},

	{Name: "cluster", Type: Addrs, Min: 1, In: Proxy, Doc: "addresses (host:port) of some nodes of a Redis or Valkey Cluster. The proxy discovers the others"},
	{Name: "cluster-split", Type: Bool, Default: "no", In: Proxy, Doc: "split MGET, MSET, DEL, UNLINK, EXISTS and TOUCH by slot, which is not atomic. Otherwise their keys must share a slot"},
	{Name: "cluster-rehearsal", Type: Enum, Default: "off", Enum: []string{"off", "count", "refuse"}, In: Proxy, Doc: "before a move to a cluster, what to do with requests that a cluster would refuse: count them, refuse them, or nothing (off)"},

	{Name: "floating-address", Type: String, In: Proxy, Doc: "with holdfast serve: an unused IPv4 or IPv6 address, the same on every machine, that the group keeps on a machine whose proxy works"},
	{Name: "floating-address-hook", Type: String, In: Proxy, Doc: "a program that moves floating-address through a cloud's API. Its arguments are take or release, and the address"},

	{Name: "subscriber-gaps", Type: Enum, Default: "close", Enum: []string{"allow", "close"}, In: Proxy, Flags: Mutable, Doc: "with a fixed master, Redis Sentinel or a cluster, what happens to a subscriber that may miss messages when its master changes: it stays connected (allow), or it is closed (close)"},

	{Name: "read-policy", Type: Enum, Default: "prefer-replica", Enum: []string{"master", "prefer-replica", "replica", "nearest"}, In: Proxy, Flags: Mutable, Doc: "which nodes answer reads: master, replica, prefer-replica (the master only if no replica can), or nearest (the node that answers fastest). With cluster, the default is master"},
	{Name: "consistency", Type: Enum, Default: "fresh", Enum: []string{"eventual", "session", "fresh", "strong"}, In: Proxy, Flags: Mutable, Doc: "what a read must see: eventual (data no older than max-replica-lag), session (also all that this proxy has answered), fresh (all that any proxy has answered), or strong (the same, without relying on any clock)"},
	{Name: "max-replica-lag", Type: Duration, Default: "1s", In: Proxy, Flags: Mutable, Doc: "a replica whose data is older than this answers no reads"},

	{Name: "hold-timeout", Type: Duration, Default: "15s", Max: 300_000, In: Proxy, Flags: Mutable, Doc: "how long a request waits for a master before it is answered -UNAVAILABLE"},
	{Name: "hold-max-bytes", Type: Size, Default: "64mb", Min: 1 << 10, In: Proxy, Flags: Mutable, Doc: "maximum bytes of held requests, across all clients"},
	{Name: "hold-max-commands", Type: Int, Default: "100000", Min: 1, Max: maxInt32, In: Proxy, Flags: Mutable, Doc: "maximum number of held requests, across all clients"},

	{Name: "auth-user", Type: String, In: Proxy, Doc: "ACL user for the proxy's own requests to the nodes. It needs +@holdfast-proxy or, if the nodes are plain Redis, +role +info +ping +select +client|id +acl|getuser +publish +wait +client|unblock &*. Clients log in as themselves"},
	{Name: "auth-pass", Type: String, In: Proxy, Flags: Secret, Doc: "password of auth-user"},
	{Name: "shared-connections", Type: Int, Default: "1", Min: 1, Max: 64, In: Proxy, Doc: "how many connections the clients share, for each event loop and node"},
	{Name: "dedicated-max", Type: Int, Default: "0", Max: 65_535, In: Proxy, Flags: Mutable, Doc: "maximum number of dedicated connections per event loop; 0: one for each client, up to the open-file limit"},
	{Name: "dedicated-idle", Type: Int, Default: "-1", Min: -1, Max: 65_535, In: Proxy, Flags: Mutable, Doc: "how many unused dedicated connections are kept open for the next clients; -1: all, until their place is needed"},
	{Name: "dedicated-idle-timeout", Type: Duration, Default: "60s", In: Proxy, Flags: Mutable, Doc: "an unused dedicated connection is closed after this time"},
	{Name: "connect-timeout", Type: Duration, Default: "1s", Min: 10, Max: 60_000, In: Proxy, Flags: Mutable, Doc: "how long it may take to connect to a node"},
	{Name: "tcp-user-timeout", Type: Duration, Default: "5s", Max: 300_000, In: Proxy, Doc: "a connection to a node is given up when the node's machine has acknowledged no packet for this time; 0: the kernel decides"},

	{Name: "cpu-scheduling", Type: Enum, Default: "adaptive", Enum: []string{"adaptive", "batch", "normal"}, In: Proxy, Doc: "how the kernel schedules the proxy. normal: as any other process; batch: it never interrupts a running process for the proxy, which saves a little CPU time, but delays requests by milliseconds while all cores are busy; adaptive: batch while many clients send at a time and not all cores are busy"},
	{Name: "client-max-pipeline", Type: Int, Default: "10000", Min: 1, Max: maxInt32, In: Proxy, Flags: Mutable, Doc: "maximum number of requests in flight per client. Further requests wait, so that other clients get their turn"},
	{Name: "client-high-water", Type: Size, Default: "1mb", Min: 1 << 10, In: Proxy, Flags: Mutable, Doc: "how many bytes of waiting requests the proxy takes from one client. It leaves the rest in the socket until nodes have answered some"},
	{Name: "client-rate-limit", Type: Int, Default: "0", Max: maxInt32, In: Proxy, Flags: Mutable, Doc: "maximum requests per second per client. Further requests wait. 0: no limit"},
	{Name: "client-rate-burst", Type: Int, Default: "100", Min: 1, Max: maxInt32, In: Proxy, Flags: Mutable, Doc: "how many requests of one client may exceed that rate at a time"},
	{Name: "load-balanced", Type: Enum, Default: "auto", Enum: []string{"auto", "yes", "no"}, In: Proxy, Doc: "whether clients reach another proxy when they reconnect: yes, no, or auto (those of other hosts do, if the group has several proxies). A proxy that was frozen or cut off disconnects such clients, and the master refuses their old requests"},
	{Name: "shutdown-delay", Type: Duration, Default: "0s", Max: 300_000, In: Proxy, Doc: "how long the proxy keeps serving after SIGTERM while /readyz fails, so that a load balancer can stop sending clients"},
	{Name: "drain-timeout", Type: Duration, Default: "10s", Max: 300_000, In: Proxy, Flags: Mutable, Doc: "how long a stopping proxy waits for the replies to requests in flight"},
}
