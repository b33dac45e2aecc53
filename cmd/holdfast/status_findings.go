package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/view"
)

// finding is a condition, with the components that report it.
type finding struct {
	protocol.Condition
	reporters []string
}

type findings []finding

// findings collects the conditions that concern the group.
func (p *groupStatus) findings() (all findings) {
	for _, s := range p.ownSentinels() {
		all.add(p.group, "sentinel "+s.Addr, s.Conditions...)
	}
	for _, s := range p.strangers {
		all.add(p.group, "sentinel "+s.Addr, protocol.Condition{Kind: protocol.KindStranger, Text: s.Error()})
	}
	for _, n := range p.nodes {
		all.add(p.group, "node "+n.Addr, p.conditionsOf(n)...)
	}
	for _, x := range p.proxies {
		all.add(p.group, "proxy "+x.Addr, x.Conditions...)
	}
	return all
}

func (p *groupStatus) ownSentinels() []view.Sentinel {
	return slices.DeleteFunc(slices.Clone(p.sentinels), func(s view.Sentinel) bool {
		return slices.ContainsFunc(p.strangers, func(e *protocol.StrangerError) bool { return e.Addr == s.Addr })
	})
}

// relinksWithin is longer than a replica needs to connect to a master that it can reach.
const relinksWithin = 5 * time.Second

// conditionsOf returns what a node reports. If that is no problem, it adds the one that the node's state
// shows, also in releases that report none.
func (p *groupStatus) conditionsOf(n view.Node) protocol.Conditions {
	cs, t := slices.Clone(n.Conditions), p.topology
	if t == nil || !t.Serves() || cs.Err() != nil {
		return cs
	}
	reply, _ := errors.AsType[resp.Error](n.Err)
	switch isMaster := n.Addr == t.Master.Addr; {
	case isMaster && strings.HasPrefix(string(reply), "BUSY "):
		cs.Problemf("master-busy", "a script keeps the master from serving clients: wait for it, or end it with SCRIPT KILL or FUNCTION KILL")
	case isMaster && (strings.HasPrefix(t.Reason, "writes wait") || n.Err == nil && n.Replicas < t.WriteAcks):
		cs.Problemf("writes-unconfirmed", "writes get no reply, since too few replicas confirm them (write-acks is %d): bring the replicas back", t.WriteAcks)
	case n.Master == t.Master.Addr && !p.isSilent(n.Master) && n.Unlinked >= relinksWithin:
		cs.Problemf("link-down", "has had no link to its master %s for %v: check the network between the two; its log has the reason", n.Master, n.Unlinked)
	}
	return cs
}

// add adds those of a component's conditions that concern a group.
func (all *findings) add(group, reporter string, cs ...protocol.Condition) {
	for _, c := range cs {
		if at := slices.IndexFunc(*all, func(f finding) bool { return f.Condition == c }); at >= 0 {
			(*all)[at].reporters = append((*all)[at].reporters, reporter)
		} else if c.Group == "" || c.Group == group {
			*all = append(*all, finding{c, []string{reporter}})
		}
	}
}

// err returns the first problem, or nil if there are only notices.
func (all findings) err() error {
	for _, f := range all {
		if f.Problem {
			return fmt.Errorf("%s: %s", f.reporters[0], f.Text)
		}
	}
	return nil
}

// print prints the problems, and then the notices.
func (all findings) print(w io.Writer) {
	for _, problems := range []bool{true, false} {
		for _, f := range all {
			if f.Problem == problems {
				fmt.Fprintf(w, "  %s from %s: %s\n", label(f.Condition), strings.Join(f.reporters, ", "), f.Text)
			}
		}
	}
}

func label(c protocol.Condition) string {
	if c.Problem {
		return "problem (" + c.Kind + ")"
	}
	return "notice (" + c.Kind + ")"
}
