package conf

// Sentinel directives. In sentinel.conf, "raft.id" is written `sentinel raft-id …`, and per-group directives
// such as "monitor.quorum" are written `sentinel quorum NAME …`.

var sentinelTable = []Directive{
	{Name: "announce-ip", Type: String, In: Sentinel, Doc: "address at which others reach this sentinel, if it is not the host of its raft address"},
	{Name: "announce-port", Type: Port, Default: "0", In: Sentinel, Doc: "port at which others reach this sentinel, if it is not port"},
	{Name: "join", Type: Addr, Min: 1, In: Sentinel, Doc: "address (host:port) of a running sentinel, whose group this one joins at its first start. Later starts ignore it. Empty: bootstrap a group with the other raft.members"},
	{Name: "forget-nodes-after", Type: Duration, Default: "0s", In: Sentinel, Doc: "a replica that has been unreachable for this time is removed from its group, if enough others acknowledge writes. The leader's value counts. 0: only SENTINEL RESET removes nodes"},
	{Name: "resolve-hostnames", Type: Bool, Default: "yes", In: Sentinel, Doc: "whether nodes may be named by host names, not only by IP addresses"},
	{Name: "announce-hostnames", Type: Bool, Default: "yes", In: Sentinel, Doc: "whether clients get host names as they are configured. Otherwise they get the IP addresses of these names"},
	{Name: "deny-scripts-reconfig", Type: Bool, Default: "yes", In: Sentinel, Doc: "whether to deny changing notification-script and client-reconfig-script with SENTINEL SET. Otherwise any client allowed to use SENTINEL SET can make this sentinel run any program"},

	{Name: "raft.id", Alias: "raft-id", Type: String, In: Sentinel, Doc: "this sentinel's name in members. It must never change. Empty: that of the only member at an address of this machine"},
	{Name: "raft.listen", Alias: "raft-listen", Type: Addr, In: Sentinel, Doc: "address to listen on for raft; empty: this sentinel's address in members"},
	{Name: "raft.advertise", Alias: "raft-advertise", Type: Addr, Min: 1, In: Sentinel, Doc: "address at which the other sentinels reach this one. It must be this sentinel's address in members, which is also the default. A sentinel that joins a group needs it"},
	{Name: "raft.members", Alias: "raft-members", Type: Members, Min: 1, In: Sentinel, Doc: "the sentinels that bootstrap the group, including this one, as id=host:port. The list must be the same on each of them. SENTINEL RAFT ADD and REMOVE update it"},
	{Name: "raft.single", Alias: "raft-single", Type: Bool, Default: "no", In: Sentinel, Doc: "whether this is the only sentinel. While it is down, no failed master is replaced"},
	{Name: "raft.tls", Alias: "raft-tls", Type: Enum, Default: "auto", Enum: []string{"auto", "no", "optional", "yes"}, In: Sentinel, Doc: "TLS between the raft ports, with the certificates of the directives tls-*: auto (with tls-replication, as on tls-port), yes (both sides check certificates, whatever tls-auth-clients says), optional (like yes, where the other side takes it), or no. To turn it on with yes, or to turn it off, while the group runs, first restart each sentinel with optional"},
	{Name: "raft.timeout", Alias: "raft-timeout", Type: Duration, Default: "250ms", Min: 50, Max: 10_000, In: Sentinel, Doc: "how long the leading sentinel may be silent before another is elected. Below 200ms, short pauses cause elections"},

	{Name: "monitor.name", Type: String, In: Sentinel, Flags: Required, Doc: "the group's name"},
	{Name: "monitor.master", Type: Addr, Min: 1, In: Sentinel, Flags: Required, Doc: "address (host:port) of the master at the first start"},
	{Name: "monitor.replicas", Type: Addrs, Min: 1, In: Sentinel, Flags: Repeated, Doc: "addresses of the other nodes at the first start. The sentinels find further nodes by themselves"},
	{Name: "monitor.quorum", Type: Int, Default: "2", Min: 1, Max: maxInt32, In: Sentinel, Doc: "how many sentinels must agree that the master is down"},
	{Name: "monitor.down-after-milliseconds", Type: Millis, Default: "1000", Redis: "30000", Min: 1, In: Sentinel, Doc: "milliseconds without a valid reply after which a sentinel considers a node down"},
	{Name: "monitor.failover-timeout", Type: Millis, Default: "10000", Redis: "180000", Min: 1, In: Sentinel, Doc: "milliseconds that a failover may take before it is tried again"},
	{Name: "monitor.parallel-syncs", Type: Int, Default: "1", Min: 1, Max: maxInt32, In: Sentinel, Doc: "how many replicas may be in a full resync at a time, or write-acks if that is more. Partial resyncs never wait"},
	{Name: "monitor.master-reboot-down-after-period", Type: Millis, Default: "0", In: Sentinel, Inert: "a node that answers -LOADING is never down"},
	{Name: "monitor.fast-down", Type: Bool, Default: "yes", In: Sentinel, Doc: "whether a master counts as down at once when a quorum of sentinels has its connections refused and a replica has lost it"},
	{Name: "monitor.promotion", Type: Enum, Default: "safe", Enum: []string{"safe", "available"}, In: Sentinel, Doc: "safe: a failover waits until it has reached enough nodes to be sure that no acknowledged write is lost. available: it continues without them after failover-timeout"},
	{Name: "monitor.fencing", Type: Bool, Default: "yes", In: Sentinel, Doc: "whether a master with write-acks 0 serves only while it holds a lease from the sentinels. Without fencing it always serves, as in Redis, and two masters may serve at a time"},
	{Name: "monitor.lease-milliseconds", Type: Millis, Default: "2000", Min: 150, Max: 60_000, In: Sentinel, Doc: "duration of a lease in milliseconds, at least 3 times raft.timeout"},
	{Name: "monitor.write-acks", Type: Int, Default: "1", Max: 16, In: Sentinel, Doc: "how many replicas must have a write before it is answered"},
	{Name: "monitor.write-acks-policy", Type: Enum, Default: "degrade", Enum: acksPolicy, In: Sentinel, Doc: "what happens to writes when fewer replicas than that are left: degrade (fewer are enough) or strict (writes wait)"},
	{Name: "monitor.auth-user", Type: String, In: Sentinel, Doc: "ACL user for logging in to the nodes. It needs +@holdfast +ping +info. Empty: the default user"},
	{Name: "monitor.auth-pass", Type: String, In: Sentinel, Flags: Secret, Doc: "password for logging in to the nodes"},
	{Name: "monitor.notification-script", Type: String, In: Sentinel, Doc: "program that this sentinel calls at each warning about the group, with the event and its text as arguments; empty: none"},
	{Name: "monitor.client-reconfig-script", Type: String, In: Sentinel, Doc: "program that this sentinel calls when the master's address has changed, with these arguments: group, leader or observer, start, the old host and port, the new host and port; empty: none"},
	{Name: "monitor.rename-command", Type: Renames, In: Sentinel, Flags: Repeated, Inert: "sentinels change nodes by HOLDFAST commands only"},
}
