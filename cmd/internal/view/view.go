// Package view asks the parts of a running group who they are: what `status`
// prints and what a drill waits for.
//
// Every question has a deadline, and a part that does not answer is an answer.
// What it returns was true when it was asked; nothing here is agreed upon.
package view

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/election/topology"
)

// Patience limits how long the questions to one part may take.
const Patience = 2 * time.Second

// Node is what a node reports about itself.
type Node struct {
	Addr     string
	Err      error  // why it did not answer; nothing below is known then
	Role     string // master or slave, in Redis's word
	Master   string // host:port that a replica follows
	LinkUp   bool   // a replica's link to it
	Offset   int64  // of the replication stream
	Epoch    int64  // data epoch; 0 of a plain Redis
	Replicas int    // connected to it
	Keys     int64  // over all databases
	Version  string
	WaitsFor string // what keeps it from its place in a group; "": nothing

	DiskTrouble string // what it could not write to its disk; "": nothing

	Conditions protocol.Conditions
	Unlinked   time.Duration // for how long a replica has had no link to its master; 0 while it loads
}

// Sentinel is what a sentinel reports about itself.
type Sentinel struct {
	Addr   string
	Err    error
	ID     string // among the members of the raft group
	Leader string // the member that leads, as far as this one knows
	Term   int64

	Version string

	Trouble string   // why the sentinels can replace no master, and what to do; "" where they can
	Outside []string // nodes that it does not let into a group, and why, for humans
	Members []Member // of the raft group; a released sentinel does not tell them

	Conditions protocol.Conditions
}

// Member is one of the raft group's sentinels, as another one sees it.
type Member struct {
	ID, Addr string // host:port of its raft port
	Role     string // leader, follower or joining
	Heard    bool   // by raft, a moment ago
}

// Proxy is what a proxy reports about itself.
type Proxy struct {
	Addr string
	Err  error
	Took time.Duration // by a PING

	Conditions protocol.Conditions // see InspectProxy
}

// AskNode asks the node at addr.
func AskNode(ctx context.Context, addr string) Node {
	n := Node{Addr: addr}
	n.Err = ask(ctx, addr, func(ctx context.Context, c *client.Conn) error {
		info, err := InfoOf(ctx, c, "INFO")
		if err != nil {
			return err
		}
		n.fromInfo(info)
		v, _ := c.Do(ctx, protocol.EpochArgs()...) // an error of a plain Redis
		if at, ok := protocol.ParseEpochReply(v); ok {
			n.Epoch, n.Offset = int64(at.Epoch), int64(at.Offset)
		}
		return nil
	})
	return n
}

func (n *Node) fromInfo(info map[string]string) {
	n.Role = info["role"]
	n.LinkUp = info["master_link_status"] == "up"
	n.Replicas, _ = strconv.Atoi(info["connected_slaves"])
	n.Version = info["holdfast_version"]
	n.WaitsFor = info["holdfast_waits_for"]
	n.Conditions = protocol.ParseConditions(info)
	if info["master_sync_in_progress"] == "0" && info["loading"] == "0" {
		n.Unlinked, _ = time.ParseDuration(info["master_link_down_since_seconds"] + "s")
	}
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
	for name, value := range info {
		if strings.HasPrefix(name, "db") {
			keys, _, _ := strings.Cut(strings.TrimPrefix(value, "keys="), ",")
			count, _ := strconv.ParseInt(keys, 10, 64)
			n.Keys += count
		}
	}
}

// AskSentinel asks the sentinel at addr.
func AskSentinel(ctx context.Context, addr string) Sentinel {
	s := Sentinel{Addr: addr}
	s.Err = askSentinel(ctx, addr, func(ctx context.Context, c *client.Conn) error {
		info, err := InfoOf(ctx, c, "INFO")
		if err != nil {
			return err
		}
		s.Version = info["holdfast_version"]
		s.ID, s.Leader = info["holdfast_raft_id"], info["holdfast_raft_leader"]
		s.Term, _ = strconv.ParseInt(info["holdfast_raft_term"], 10, 64)
		trouble, tells := info["holdfast_trouble"]
		if !tells && s.Leader == "" { // a released sentinel
			trouble = "no sentinel leads, so a master that fails is not replaced: start the sentinels that are down"
		}
		s.Trouble, s.Conditions = trouble, protocol.ParseConditions(info)
		for i := 0; info[outside(i)] != ""; i++ {
			s.Outside = append(s.Outside, info[outside(i)])
		}
		v, _ := c.Do(ctx, "SENTINEL", "RAFT", "LIST") // an error of a released sentinel has no elements
		for _, e := range v.Elems {
			m := e.Pairs()
			s.Members = append(s.Members, Member{m["id"].Text, m["address"].Text, m["role"].Text, m["heard"].Text == "yes"})
		}
		return nil
	})
	return s
}

func outside(i int) string { return "holdfast_outside" + strconv.Itoa(i) }

// AskProxy asks the proxy at addr.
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

// AskTopology asks every sentinel for the topology of a group, and returns the newest one of the group
// that most of them report. The error says why none answered.
func AskTopology(ctx context.Context, sentinels []string, group string) (*topology.Topology, error) {
	t, _, err := CompareTopologies(ctx, sentinels, group)
	return t, err
}

// CompareTopologies is AskTopology that also returns the sentinels which report another group of that name.
func CompareTopologies(ctx context.Context, sentinels []string, group string) (_ *topology.Topology, strangers []*protocol.StrangerError, _ error) {
	if len(sentinels) == 0 {
		return nil, nil, errors.New("there is no sentinel to ask")
	}
	told := All(sentinels, func(addr string) (answer struct {
		topology *topology.Topology
		err      error
	}) {
		answer.err = askSentinel(ctx, addr, func(ctx context.Context, c *client.Conn) error {
			if _, err := c.Do(ctx, protocol.DeclareArgs()...); c.Broken() != nil { // a user may be allowed only WATCH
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
	for _, t := range told {
		if t.err != nil {
			failed = append(failed, t.err)
		} else {
			reports = append(reports, t.topology)
		}
	}
	newest, _ := topology.MostReported(reports)
	if newest == nil {
		return nil, nil, fmt.Errorf("no sentinel reports the topology of %s: %s", group, strings.Join(Summarize(failed), "; "))
	}
	for i, t := range told {
		if t.err == nil && !t.topology.SameGroup(newest) {
			strangers = append(strangers, &protocol.StrangerError{Addr: sentinels[i], Component: "sentinel", Got: t.topology.GroupID, Want: newest.GroupID})
		}
	}
	return newest, strangers, nil
}

// All asks many at once and returns the answers in the order of addrs.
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
func InfoOf(ctx context.Context, c *client.Conn, command ...string) (map[string]string, error) {
	v, err := c.Do(ctx, command...)
	if err != nil {
		return nil, err
	}
	fields := make(map[string]string)
	for line := range strings.Lines(v.Text) {
		if name, value, ok := strings.Cut(strings.TrimRight(line, "\r\n"), ":"); ok {
			fields[name] = value
		}
	}
	return fields, nil
}
