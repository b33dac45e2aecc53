package status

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

// finding is a problem or notice, together with the components that report it.
type finding struct {
	protocol.Condition
	reporters []string
}

type findings []finding

// findings collects the problems and notices that the sentinels, nodes and proxies report about the
// group.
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

// reconnectGrace is how long a replica may be disconnected from its master before that is reported as
// a problem. Reconnecting to a reachable master takes less time.
const reconnectGrace = 5 * time.Second

// conditionsOf returns the conditions that a node reports. If none is a problem, it tries to infer one from
// the node's state, which also covers older releases that report no conditions.
func (p *groupStatus) conditionsOf(n view.Node) protocol.Conditions {
	cs, t := slices.Clone(n.Conditions), p.topology
	if t == nil || !t.Serves() || cs.Err() != nil {
		return cs
	}
	reply, _ := errors.AsType[resp.Error](n.Err)
	switch isMaster := n.Addr == t.Master.Addr; {
	case isMaster && strings.HasPrefix(string(reply), "BUSY "):
		cs.Problemf("master-busy", "a script is blocking the master: wait for it, or stop it with SCRIPT KILL or FUNCTION KILL")
	case isMaster && (strings.HasPrefix(t.Reason, "writes wait") || n.Err == nil && n.Replicas < t.WriteAcks):
		cs.Problemf("writes-unconfirmed", "writes get no reply because too few replicas acknowledge them (write-acks is %d): bring the replicas back", t.WriteAcks)
	case n.Master == t.Master.Addr && !p.isSilent(n.Master) && n.Unlinked >= reconnectGrace:
		cs.Problemf("link-down", "has had no link to its master %s for %v: check the network between the two; its log has the reason", n.Master, n.Unlinked)
	}
	return cs
}

// add records the conditions that apply to group, merging identical ones from different reporters.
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
				fmt.Fprintf(w, "  %s from %s: %s\n", Label(f.Condition), strings.Join(f.reporters, ", "), f.Text)
			}
		}
	}
}

// Label returns the severity and kind of a condition, such as "problem (link-down)".
func Label(c protocol.Condition) string {
	if c.Problem {
		return "problem (" + c.Kind + ")"
	}
	return "notice (" + c.Kind + ")"
}
