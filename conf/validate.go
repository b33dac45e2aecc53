package conf

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// validator checks that the values are consistent with each other. It records errors and fills in derived values.
type validator struct {
	*allSources
	file string
}

func validate[C Config](s *allSources, file string, cfg *C) {
	v := validator{s, file}
	switch c := any(cfg).(type) {
	case *NodeConfig:
		v.common(&c.Common)
		v.node(c)
	case *SentinelConfig:
		v.common(&c.Common)
		v.users(c.ACLFile, c.Users)
		v.raft(c)
		for i := range c.Monitors {
			v.monitor(c, &c.Monitors[i])
		}
	case *ProxyConfig:
		v.common(&c.Common)
		v.proxy(c)
	}
	warnOfUnused(s, cfg)
}

// fault records a validation error for the named directive. The error points to where the directive
// was set or, if it was not set, to the configuration file as a whole.
func (v validator) fault(name, format string, args ...any) { v.faultOf("", name, format, args...) }

func (v validator) faultOf(monitor, name, format string, args ...any) {
	at := v.at(name, monitor)
	if at == (Place{}) && v.find(Lookup(v.part, name), monitor) == nil {
		at = Place{File: v.file}
	}
	key := name
	if monitor != "" {
		key = monitor + " " + shortKey(name)
	}
	v.problems.add(at, key, fmt.Errorf(format, args...))
}

func (v validator) common(c *Common) {
	v.groupPassword(&c.GroupPassword)
	v.secretFileVariables()
	if warning, _ := c.Comments(); warning != "" {
		v.warnings = append(v.warnings, Warning{Place: cmp.Or(v.at("password-file", ""), v.at("password", "")), Why: warning})
	}
	v.groupTLS(c)
	issued := c.TLS.GroupCA != "" && c.TLS.CertFile == "" && c.TLS.KeyFile == ""
	if c.TLS.Port != 0 && !issued && (c.TLS.CertFile == "" || c.TLS.KeyFile == "") {
		v.fault("tls-port", "needs tls-cert-file and tls-key-file, or only tls-group-ca")
	}
	if c.TLS.Port != 0 && c.TLS.Port == c.Port {
		v.fault("tls-port", "is the same as port, %d", c.Port)
	}
	if c.Supervised == "upstart" {
		v.warnings = append(v.warnings, Warning{v.at("supervised", ""), "supervised upstart", "only systemd is supported"})
	}
	if len(c.Bind) == 0 && c.Port != 0 && c.UnixSocket == "" {
		v.fault("bind", "needs at least one address, or port 0")
	}
}

func (v validator) users(file string, lines []string) {
	if file != "" && len(lines) > 0 {
		v.fault("aclfile", "users come from the file or from user lines, not from both")
	}
}

func (v validator) node(c *NodeConfig) {
	v.users(c.ACLFile, c.Users)
	if control := c.EffectiveControlPort(); control > 65535 {
		v.fault("port", "port + %d, the control port, would be %d: set control-port", controlOffset, control)
	}
	if c.ControlPort != 0 && (c.ControlPort == c.Port || c.ControlPort == c.TLS.Port) {
		v.fault("control-port", "is the same as the client port, %d", c.ControlPort)
	}
	if c.DBFilename == "" {
		v.fault("dbfilename", "can't be empty: it must be a name in dir")
	}
	if c.Managed == "yes" {
		v.reachableByTLS(&c.TLS)
	}
	if c.BackupURL != "" {
		v.backupURL(c)
	}
}

// backupURL checks backup-url here and not in a Directive.Check, whose error would quote a URL that may contain keys.
// It reads no file, because a node must start while its store is gone.
func (v validator) backupURL(c *NodeConfig) {
	l, err := ParseBackupURL(c.BackupURL)
	switch {
	case err != nil:
		v.fault("backup-url", "%w", err)
	case l.CAFile != "" && !filepath.IsAbs(l.CAFile):
		v.fault("backup-url", "ca-file must be an absolute path")
	case l.Dir != "" && !filepath.IsAbs(l.Dir):
		v.fault("backup-url", "must be s3://bucket/prefix, or an absolute directory with three slashes: file:///mnt/backup")
	case l.Dir != "":
		v.backupDir(l.Dir, c.Dir)
	}
}

func (v validator) backupDir(backup, dir string) {
	dir, _ = filepath.Abs(dir) // on error dir is empty, and Rel fails
	switch rel, err := filepath.Rel(dir, backup); {
	case rel == ".":
		v.fault("backup-url", "is the node's own dir, %s: choose a directory on another disk or machine", dir)
	case err == nil && filepath.IsLocal(rel) && dir != "/":
		why := fmt.Sprintf("backup-url is inside dir, %s: whatever removes the node's data removes its backup too", dir)
		v.warnings = append(v.warnings, Warning{Place: v.at("backup-url", ""), Why: why})
	}
}

// reachableByTLS requires tls-port if tls-replication is on, because the other components of the group
// then connect to this component with TLS.
func (v validator) reachableByTLS(t *TLS) {
	if t.Outgoing && t.Port == 0 {
		v.fault("tls-replication", "needs tls-port here, too: the other components of the group connect with TLS")
	}
}

var errNoMembers = errors.New("a sentinel needs raft.members, the same list on every sentinel, or a master to monitor, through which it finds the others; set raft.single to run only one sentinel")

// raft validates the list of raft members and derives this sentinel's raft addresses from it. Running
// without other members must be requested explicitly, because sentinels that ran alone by accident
// would each elect their own master.
func (v validator) raft(c *SentinelConfig) {
	r := &c.Raft
	asksForTLS := r.TLS == "yes" || r.TLS == "optional"
	if t := c.TLS; asksForTLS && t.GroupCA != "" {
		v.fault("raft.tls", "cannot be combined with tls-group-ca, which already secures the raft port: remove one of them")
	} else if asksForTLS && (t.CertFile == "" || t.KeyFile == "" || t.CACertFile == "" && t.CACertDir == "") {
		v.fault("raft.tls", "needs tls-cert-file, tls-key-file, and tls-ca-cert-file or tls-ca-cert-dir")
	}
	if r.Single {
		v.singleRaft(c)
		return
	}
	v.reachableByTLS(&c.TLS)
	if len(r.Members) == 0 && c.Join == "" {
		v.discovery(c)
		return
	}
	if !v.membersDiffer(r.Members) {
		return
	}
	if r.ID == "" {
		r.ID = memberHere(r.Members)
	}
	own := slices.IndexFunc(r.Members, func(m Member) bool { return m.ID == r.ID })
	switch {
	case c.Join != "" && (r.ID == "" || own < 0 && r.Advertise == ""):
		v.fault("join", "needs raft.id, the name under which this sentinel joins, and raft.advertise, its address for the others (HOST:27379)")
	case own < 0 && r.ID != "" && r.Advertise != "": // a sentinel that joined later is listed in the raft log, not in raft.members
		v.raftAddresses(r, r.Advertise)
	case r.ID == "":
		v.fault("raft.id", "is missing and cannot be derived from this machine's addresses: set it to one of the members %s", formatMembers(r.Members))
	case own < 0:
		v.fault("raft.members", "this sentinel, %q (raft.id), is not among the members %s", r.ID, formatMembers(r.Members))
	default:
		v.raftAddresses(r, r.Members[own].Addr)
	}
}

// memberHere returns the id of the one member that has an address of this machine; "" unless there is exactly one.
func memberHere(members []Member) (id string) {
	own, _ := MachineAddrs() // on error no member matches, and the user must set raft.id
	for _, m := range members {
		host, _, _ := net.SplitHostPort(m.Addr)
		ip := net.ParseIP(host)
		if ip == nil || !slices.ContainsFunc(own, func(a net.Addr) bool { n, ok := a.(*net.IPNet); return ok && n.IP.Equal(ip) }) {
			continue
		}
		if id != "" {
			return ""
		}
		id = m.ID
	}
	return id
}

func (v validator) membersDiffer(members []Member) bool {
	for i, m := range members {
		for _, other := range members[:i] {
			if m.ID == other.ID || m.Addr == other.Addr {
				v.fault("raft.members", "%s=%s and %s=%s are the same member", other.ID, other.Addr, m.ID, m.Addr)
				return false
			}
		}
	}
	return true
}

func (v validator) raftAddresses(r *Raft, own string) {
	if r.Advertise != "" && r.Advertise != own {
		v.fault("raft.advertise", "is %s, but the members say %s=%s", r.Advertise, r.ID, own)
	}
	r.Advertise = own
	if r.Listen == "" {
		r.Listen = own
	}
}

func (v validator) singleRaft(c *SentinelConfig) {
	r := &c.Raft
	if len(r.Members) > 1 {
		v.fault("raft.single", "contradicts raft.members, which has %d", len(r.Members))
		return
	}
	if len(r.Members) == 1 && r.ID == "" {
		r.ID = r.Members[0].ID
	}
	if r.ID == "" {
		r.ID = "s1"
	}
	if len(r.Members) == 0 {
		addr := r.Advertise
		if addr == "" {
			addr = r.Listen
		}
		if addr == "" {
			addr = net.JoinHostPort("127.0.0.1", strconv.Itoa(c.Port+RaftOffset))
		}
		r.Members = []Member{{r.ID, addr}}
	}
	if r.Members[0].ID != r.ID {
		v.fault("raft.members", "this sentinel, %q (raft.id), is not among the members %s", r.ID, formatMembers(r.Members))
		return
	}
	v.raftAddresses(r, r.Members[0].Addr)
}

// groupName matches what Redis accepts as a master's name.
var groupName = regexp.MustCompile(`^[A-Za-z0-9._-]+$`)

// IsGroupName reports whether a monitored group may have that name.
func IsGroupName(name string) bool { return groupName.MatchString(name) }

func (v validator) monitor(c *SentinelConfig, m *Monitor) {
	fault := func(option, format string, args ...any) { v.faultOf(m.Name, monitorPrefix+option, format, args...) }
	if !IsGroupName(m.Name) {
		fault("name", "a name may contain only letters, digits and . - _")
	}
	if m.Master == "" {
		fault("master", "is missing: host:port of the master at the first start")
	}
	if m.Quorum > len(c.Raft.Members) && len(c.Raft.Members) > 0 {
		if v.find(Lookup(Sentinel, "monitor.quorum"), m.Name) == nil {
			m.Quorum = len(c.Raft.Members) // no quorum was configured, so lower the default to the number of sentinels
		} else {
			fault("quorum", "is %d, which exceeds the number of raft.members, %d", m.Quorum, len(c.Raft.Members))
		}
	}
	if least := 3 * c.Raft.Timeout; m.Lease < least {
		fault("lease-milliseconds", "is %d, but must be at least 3 x raft.timeout, %d", m.Lease.Milliseconds(), least.Milliseconds())
	}
	if !c.ResolveHostnames {
		for _, addr := range append([]string{m.Master}, m.Replicas...) {
			if host, _, _ := net.SplitHostPort(addr); host != "" && net.ParseIP(host) == nil {
				fault("master", "%s is a host name: set resolve-hostnames yes", host)
			}
		}
	}
}

func (v validator) proxy(c *ProxyConfig) {
	v.container(c)
	dynamic, static := len(c.Sentinels) > 0, c.Master != ""
	switch {
	case c.Join != "" || c.JoinFile != "":
		v.join(c)
	case len(c.Cluster) > 0:
		v.cluster(c)
	case dynamic && static:
		v.fault("master", "cannot be combined with sentinels: remove one of them")
	case !dynamic && !static:
		v.problems.add(Place{File: v.file}, "", errors.New("a proxy needs either sentinels and group, or master, or cluster"))
	case dynamic && c.Group == "":
		v.fault("sentinels", "needs group, the name of the monitored group")
	case dynamic && len(c.Replicas) > 0:
		v.fault("replicas", "can only be used with master: with sentinels, replicas are discovered")
	}
	v.floatingAddress(c)
	for _, entry := range c.ClusterAddressMap {
		from, to, _ := strings.Cut(entry, "=")
		if !(isHost(from) && isHost(to)) && !(isHostPort(from) && isHostPort(to)) {
			v.fault("address-map", "an entry must be HOST:PORT=HOST:PORT or HOST=HOST, got %q", HideURLPasswords(entry))
		}
	}
}

// cluster validates a proxy in front of a Redis or Valkey Cluster. Reads go to the masters unless the
// user chooses otherwise, because a Redis replica answers nil for a key that has moved to another shard.
func (v validator) cluster(c *ProxyConfig) {
	switch {
	case len(c.Sentinels) > 0:
		v.fault("cluster", "cannot be combined with sentinels: remove one of them")
	case c.Master != "":
		v.fault("cluster", "cannot be combined with master: remove one of them")
	case c.TLS.GroupCA != "":
		v.fault("tls-group-ca", "is for Holdfast's nodes and sentinels, not for a Redis Cluster: use tls-cert-file, and tls-replication if its nodes use TLS")
	case len(c.Replicas) > 0:
		v.fault("replicas", "can only be used with master: with cluster, replicas are discovered")
	}
	if v.find(Lookup(Proxy, "read-policy"), "") == nil {
		c.ReadPolicy = "master"
	}
}

func isHost(text string) bool {
	return net.ParseIP(text) != nil || text != "" && !strings.ContainsAny(text, ":=, ")
}

func isHostPort(text string) bool {
	host, _, _ := net.SplitHostPort(text)
	_, err := parseAddr(&Directive{Min: 1}, text, nil)
	return err == nil && isHost(host)
}
