// Package view queries the state of a running group's components, for `holdfast status` and for drills.
//
// Every query has a deadline, and a failure to reply is reported in the result. Results are each component's
// own view at one moment, not a consensus.
package view

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/election/verdict"
)

// Patience is the timeout for all queries to one component.
const Patience = 2 * time.Second

// Node is what a node reports about itself.
type Node struct {
	Addr     string
	Err      error  // why the query failed; if set, the fields below are unknown
	Role     string // "master" or "slave", as in INFO
	Master   string // host:port that a replica follows
	LinkUp   bool   // the replica is connected to its master
	Offset   int64  // replication offset
	Epoch    int64  // epoch of the node's data; 0 for plain Redis
	Replicas int    // number of connected replicas
	Keys     int64  // number of keys in all databases

	Memory, MaxMemory int64 // used_memory and maxmemory, in bytes

	Version  string // of Holdfast; "" for Redis and Valkey
	Zone     string
	WaitsFor string // why the node cannot take its role in a group yet; "" if it can

	DiskTrouble string // describes the node's failure to write a snapshot or its append-only file, or is ""

	info resp.Info
}

// Sentinel is what a sentinel reports about itself.
type Sentinel struct {
	Addr   string
	Err    error
	ID     string // raft member ID
	Leader string // ID of the raft leader, as far as this sentinel knows
	Term   int64
	Groups []string // names of the monitored groups

	Version string
	Zone    string

	Outside []string // one line for each node that the sentinel refused to let join, with the reason
	Members []Member // raft members; sentinels of earlier releases do not report them

	info    resp.Info
	replies []resp.Value // to verdict.SentinelQueries
}

// Member is a sentinel in the raft group, as reported by the sentinel that was queried.
type Member struct {
	ID, Addr string // the member's raft ID, and the host:port of its raft port
	Role     string // leader, follower or joining
	Heard    bool   // raft has heard from this member recently
}

// Proxy is what a proxy reports about itself.
type Proxy struct {
	Addr string
	Err  error
	Took time.Duration // PING round-trip time

	// AskProxy leaves these fields empty.
	Conditions protocol.Conditions // the proxy's problems and notices
	BackEnd    string              // such as "cluster"; earlier releases do not report it
	Version    string
	Shards     []Shard
	Timings    protocol.Timings
	Refusal    string // why a write through the proxy failed; only TryWrite sets it
}

// AskNode queries the state of the node at addr.
func AskNode(ctx context.Context, addr string) Node {
	n := Node{Addr: addr}
	n.Err = ask(ctx, addr, func(ctx context.Context, c *client.Conn) error {
		info, err := InfoOf(ctx, c, "INFO")
		if err != nil {
			return err
		}
		n.info = info
		n.fromInfo(info)
		v, _ := c.Do(ctx, protocol.EpochArgs()...) // plain Redis returns an error
		if at, ok := protocol.ParseEpochReply(v); ok {
			n.Epoch, n.Offset = int64(at.Epoch), int64(at.Offset)
		}
		return nil
	})
	return n
}

func (n *Node) fromInfo(info resp.Info) {
	n.Role = info["role"]
	n.LinkUp = info["master_link_status"] == "up"
	n.Replicas, _ = strconv.Atoi(info["connected_slaves"])
	n.Version, n.Zone = info["holdfast_version"], info["availability_zone"]
	n.WaitsFor = info["holdfast_waits_for"]
	if info["rdb_last_bgsave_status"] == "err" {
		n.DiskTrouble = "its last save failed"
	}
	if info["aof_last_write_status"] == "err" {
		n.DiskTrouble = "it cannot write its append-only file"
	}
	if host := info["master_host"]; host != "" {
		n.Master = net.JoinHostPort(host, info["master_port"])
	}
	offset := info["master_repl_offset"]
	if n.Role == "slave" && info["slave_repl_offset"] != "" {
		offset = info["slave_repl_offset"]
	}
	n.Offset, _ = strconv.ParseInt(offset, 10, 64)
	n.Keys = info.KeyCount()
	n.Memory, n.MaxMemory = info.Int("used_memory"), info.Int("maxmemory")
}

// Software returns the version for display, such as "0.2.0" or "redis 7.0.15".
func (n Node) Software() string { return verdict.VersionOf(n.info) }

// Software is like Node.Software.
func (s Sentinel) Software() string { return verdict.VersionOf(s.info) }

// AskSentinel queries the state of the sentinel at addr.
func AskSentinel(ctx context.Context, addr string) Sentinel { return inspectSentinel(ctx, addr, nil) }

// inspectSentinel is like AskSentinel, but also keeps the replies to further queries.
func inspectSentinel(ctx context.Context, addr string, queries [][]string) Sentinel {
	s := Sentinel{Addr: addr}
	s.Err = askSentinel(ctx, addr, func(ctx context.Context, c *client.Conn) error {
		info, err := InfoOf(ctx, c, "INFO")
		if err != nil {
			return err
		}
		s.Version, s.Zone = info["holdfast_version"], info["availability_zone"]
		s.ID, s.Leader = info["holdfast_raft_id"], info["holdfast_raft_leader"]
		s.Term, _ = strconv.ParseInt(info["holdfast_raft_term"], 10, 64)
		s.info = info
		s.Groups = groupNames(info)
		for i := 0; info[outside(i)] != ""; i++ {
			s.Outside = append(s.Outside, info[outside(i)])
		}
		v, _ := c.Do(ctx, "SENTINEL", "RAFT", "LIST") // earlier releases return an error, which has no elements
		for _, e := range v.Elems {
			m := e.Pairs()
			s.Members = append(s.Members, Member{m["id"].Text, m["address"].Text, m["role"].Text, m["heard"].Text == "yes"})
		}
		for _, query := range queries {
			v, _ := c.Do(ctx, query...) // an error reply is an answer too
			s.replies = append(s.replies, v)
		}
		return nil
	})
	return s
}

// groupNames reads the lines "master0:name=mymaster,status=ok,…" of a sentinel's INFO.
func groupNames(info resp.Info) (names []string) {
	for {
		fields, ok := strings.CutPrefix(info["master"+strconv.Itoa(len(names))], "name=")
		if !ok {
			return names
		}
		name, _, _ := strings.Cut(fields, ",")
		names = append(names, name)
	}
}

// NodeZones returns the zones that the sentinel has on record for the nodes of a group, by address.
func (s Sentinel) NodeZones(group string) map[string]string {
	zones := map[string]string{}
	for entry := range strings.FieldsSeq(s.info.Sub("holdfast_group" + strconv.Itoa(slices.Index(s.Groups, group)))["zones"]) {
		addr, zone, _ := strings.Cut(entry, "@")
		zones[addr], _ = url.QueryUnescape(zone)
	}
	return zones
}

func outside(i int) string { return "holdfast_outside" + strconv.Itoa(i) }

// AskProxy sends PING to the proxy at addr and measures the round-trip time.
func AskProxy(ctx context.Context, addr string) Proxy {
	p := Proxy{Addr: addr}
	p.Err = ask(ctx, addr, func(ctx context.Context, c *client.Conn) error {
		start := time.Now()
		_, err := c.Do(ctx, "PING")
		p.Took = time.Since(start)
		return err
	})
	return p
}

// AskTopology asks every sentinel for the topology of a group, and returns the newest. If the
// sentinels report different groups under that name, it uses the group that most of them report. It
// fails if no sentinel returns a topology.
func AskTopology(ctx context.Context, sentinels []string, group string) (*topology.Topology, error) {
	t, _, err := askTopologies(ctx, sentinels, group)
	return t, err
}

// askTopologies is like AskTopology, but also returns the topology of each sentinel that has one, by address.
func askTopologies(ctx context.Context, sentinels []string, group string) (*topology.Topology, map[string]*topology.Topology, error) {
	if len(sentinels) == 0 {
		return nil, nil, errors.New("there is no sentinel to ask: no sentinel address is known")
	}
	told := All(sentinels, func(addr string) (answer struct {
		topology *topology.Topology
		err      error
	}) {
		answer.err = askSentinel(ctx, addr, func(ctx context.Context, c *client.Conn) error {
			if _, err := c.Do(ctx, append(protocol.DeclareArgs(), protocol.CapRedirects, protocol.CapVersions)...); c.Broken() != nil { // stop only if the connection broke: the ACL user may be denied this command but allowed the next
				return err
			}
			v, err := c.Do(ctx, protocol.WatchGroupArgs(group)...)
			if err == nil {
				answer.topology, err = topology.Unmarshal([]byte(v.Text))
			}
			return err
		})
		return answer
	})
	var reports []*topology.Topology
	var failed []error
	byAddr := map[string]*topology.Topology{}
	for i, t := range told {
		if t.err != nil {
			failed = append(failed, t.err)
		} else {
			reports = append(reports, t.topology)
			byAddr[sentinels[i]] = t.topology
		}
	}
	newest, _ := topology.MostReported(reports)
	if newest == nil {
		return nil, nil, fmt.Errorf("no sentinel reports the topology of %s: %s", group, strings.Join(Summarize(failed), "; "))
	}
	return newest, byAddr, nil
}

// All queries all addresses concurrently and returns the results in the order of addrs.
func All[T any](addrs []string, ask func(addr string) T) []T {
	answers := make([]T, len(addrs))
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(func() { answers[i] = ask(addr) })
	}
	wg.Wait()
	return answers
}

// InfoOf reads the fields of an INFO reply.
func InfoOf(ctx context.Context, c *client.Conn, command ...string) (resp.Info, error) {
	v, err := c.Do(ctx, command...)
	if err != nil {
		return nil, err
	}
	return resp.ParseInfo(v.Text), nil
}
