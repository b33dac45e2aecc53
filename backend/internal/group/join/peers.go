package join

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"

	"holdfast/backend/client"
	"holdfast/backend/internal/datadir"
	"holdfast/backend/netio/resolver"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// Load reads the saved list of sentinels. A corrupt file is treated as empty, because the sentinels resend
// the list and replicaof can also supply it.
func (j *Joiner) Load(dir string) {
	l, err := datadir.ReadSentinels(dir)
	if err != nil {
		j.Log.Warn("Cannot read the saved list of sentinels; the node continues without it until a sentinel sends the list again", "dir", dir, "err", err)
	}
	j.sentinels.Store(l)
	j.kept = l
}

// SetSentinels implements HOLDFAST SENTINELS: it records the addresses of the group's sentinels. Run
// saves them later, because a hung disk must not delay probe replies.
func (j *Joiner) SetSentinels(group, name string, addrs []string) {
	j.sentinels.Store(&datadir.Sentinels{Group: group, Name: name, Addrs: addrs})
}

// Sentinels returns the last known list of sentinels.
func (j *Joiner) Sentinels() *datadir.Sentinels { return j.sentinels.Load() }

// SetNodes implements HOLDFAST NODES: it records the addresses of the group's nodes, and the redirects among
// them. The request has arrived at the address local.
func (j *Joiner) SetNodes(args []string, local string) {
	ip, _, _ := net.SplitHostPort(local)
	j.reachedAt.Store(&ip)
	var addrs []string
	for _, arg := range args {
		if r, ok := protocol.ParseRedirect(arg); ok {
			resolver.Default.Redirect(r.Host, r.To, r.From)
		} else {
			addrs = append(addrs, arg)
		}
	}
	j.nodes.Store(&addrs)
	j.prefetchPeers()
}

// Nodes returns the addresses of the group's nodes as the sentinels have sent them, or nil.
func (j *Joiner) Nodes() []string {
	if nodes := j.nodes.Load(); nodes != nil {
		return *nodes
	}
	return nil
}

// NodeAddrs returns the addresses of the group's nodes, and which of them is this node's. It returns nothing until the
// sentinels have sent them. If none is recognizably its own, the node adds the one that it announces.
func (j *Joiner) NodeAddrs() (own string, all []string) {
	nodes := j.nodes.Load()
	if nodes == nil {
		return "", nil
	}
	ownHost, ownPort := cmp.Or(j.Config().ReplicaAnnounceIP, *j.reachedAt.Load()), strconv.Itoa(j.AnnouncedPort())
	resolved := resolver.Default.Known()
	for _, addr := range *nodes {
		if host, port, _ := net.SplitHostPort(addr); port == ownPort && (host == ownHost || slices.Contains(resolved[host], ownHost)) {
			return addr, *nodes
		}
	}
	own = net.JoinHostPort(ownHost, ownPort)
	return own, append(slices.Clone(*nodes), own)
}

// prefetchPeers keeps the host names of the sentinels and nodes in the DNS cache.
func (j *Joiner) prefetchPeers() {
	if l := j.sentinels.Load(); l != nil {
		resolver.Default.Prefetch(l.Addrs...)
	}
	resolver.Default.Prefetch(j.Nodes()...)
}

// saveSentinels writes dir/sentinels if the list has changed. Joiner.Run calls it again and again, so
// it logs an error only once for each list.
func (j *Joiner) saveSentinels() {
	next := j.sentinels.Load()
	if reflect.DeepEqual(next, j.kept) {
		return
	}
	dir := j.Config().Dir
	switch err := j.Files.Write(filepath.Join(dir, datadir.SentinelsFile), func() error { return next.Write(dir) }); {
	case err == nil:
		j.kept = next
	case j.failed != next:
		j.failed = next
		j.Log.Warn("Cannot save the list of sentinels; the node keeps trying. Check that its data directory is writable and has free space", "err", err)
	}
}

// ConnectAsReplica connects to a node and logs in as masteruser.
func (j *Joiner) ConnectAsReplica(ctx context.Context, addr string) (*client.Conn, error) {
	conn, err := j.connect(ctx, addr)
	if err != nil {
		return nil, err
	}
	cfg := j.Config()
	user, password := cfg.ComponentLogin(cfg.MasterUser, cfg.MasterAuth)
	if _, err := conn.LogIn(ctx, user, password); err != nil {
		conn.Close()
		return nil, fmt.Errorf("%s refuses this node's login (check the directives masteruser and masterauth, or password): %w", addr, err)
	}
	return conn, nil
}

// connect connects to another node or a sentinel, with the connection settings that this node uses for
// replication.
func (j *Joiner) connect(ctx context.Context, addr string) (*client.Conn, error) {
	dial, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := j.Dial(dial, addr)
	if err != nil {
		return nil, err
	}
	return client.New(conn, client.Options{}), nil
}

// AnnouncedAddr returns the address that the node advertises. An empty host means that peers use the
// address of the connection.
func (j *Joiner) AnnouncedAddr() string {
	return net.JoinHostPort(j.Config().ReplicaAnnounceIP, strconv.Itoa(j.AnnouncedPort()))
}

// ownIP returns an IP address at which the node listens. It prefers source, the address of its outgoing
// connections, and avoids loopback addresses if it can.
func ownIP(binds []conf.BindAddr, source string) (own string) {
	for _, b := range binds {
		switch ip := net.ParseIP(b.Host); {
		case ip == nil || ip.IsUnspecified() || b.Host == source:
			return source
		case own == "" || !ip.IsLoopback():
			own = b.Host
		}
	}
	return own
}

// AnnouncedPort returns the data port that the node advertises.
func (j *Joiner) AnnouncedPort() int {
	cfg := j.Config()
	if cfg.ReplicaAnnouncePort != 0 {
		return cfg.ReplicaAnnouncePort
	}
	if cfg.TLS.Outgoing && cfg.TLS.Port != 0 { // if this node dials with TLS, its peers do too
		return cfg.TLS.Port
	}
	return cfg.Port
}
