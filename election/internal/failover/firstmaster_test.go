package failover

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// holding describes data with this many keys, whose replication ID is also its lineage.
func holding(keys int64, id string, epoch uint64, offset int64) protocol.SealReply {
	return protocol.SealReply{DataEpoch: epoch, Offset: offset, Data: protocol.DataSet{Known: true, Keys: keys, ID: id, Lineage: id}}
}

// sealedWith returns a group whose nodes a, b and c have sealed with this data.
func sealedWith(h group.Holders, data [3]protocol.SealReply) (*group.Group, *Answers) {
	g, a := sealedGroup(h, nil)
	for i, addr := range g.Addrs() {
		data[i].RunID, data[i].Incarnation = addr+"2", addr
		a.node(addr).sealedEpoch, a.node(addr).sealed = g.Epoch, data[i]
	}
	return g, a
}

func TestFirstMasterByData(t *testing.T) {
	empty, file := holding(0, "e", 0, 0), holding(5, "x", 0, 0)
	restarted := func(until, offset int64) protocol.SealReply {
		r := holding(5, "new", 0, offset)
		r.Data.FormerID, r.Data.FormerUntil = "x", until
		return r
	}
	loading, stopping := empty, file
	loading.Recovering, stopping.Stopping = true, true
	for name, c := range map[string]struct {
		data [3]protocol.SealReply
		want string
	}{
		"no data":                          {[3]protocol.SealReply{empty, empty, empty}, "a"},
		"one file":                         {[3]protocol.SealReply{empty, empty, file}, "c"},
		"the same file everywhere":         {[3]protocol.SealReply{file, file, file}, "a"},
		"a master with lagging replicas":   {[3]protocol.SealReply{holding(4, "x", 0, 8), holding(5, "x", 0, 9), empty}, "b"},
		"a master that deleted every key":  {[3]protocol.SealReply{holding(5, "x", 0, 8), holding(0, "x", 0, 9), empty}, "b"},
		"an empty master far ahead":        {[3]protocol.SealReply{holding(0, "e", 0, 99), file, empty}, "b"},
		"a master restarted with all":      {[3]protocol.SealReply{restarted(9, 20), holding(5, "x", 0, 9), empty}, "a"},
		"a master restarted with less":     {[3]protocol.SealReply{restarted(5, 5), holding(5, "x", 0, 9), empty}, "b"},
		"which has been written to since":  {[3]protocol.SealReply{restarted(5, 20), holding(6, "x", 0, 9), empty}, "different data: a (5 keys), b (6 keys)"},
		"files of two groups":              {[3]protocol.SealReply{empty, holding(5, "x", 2, 9), holding(6, "y", 3, 9)}, "FORCE on any sentinel: c becomes"},
		"a node that is loading":           {[3]protocol.SealReply{empty, loading, empty}, "b cannot be chosen until"},
		"the only node with data stopping": {[3]protocol.SealReply{empty, stopping, empty}, "b is shutting down"},
	} {
		g, a := sealedWith(group.Holders{}, c.data)
		g.Opened, g.Master.RunID, g.Attempt = group.Master{}, "", group.Attempt{Cause: group.ForBirth, Prefer: "a"}
		if got, reason := choose(g, a, time.Minute); got == nil && (len(c.want) == 1 || !strings.Contains(reason, c.want)) || got != nil && (got.Addr != c.want || got.Loss != "") {
			t.Errorf("%s: chose %+v, reason %q; want %q", name, got, reason, c.want)
		}
	}
}

// A file of another group neither beats the group's own data nor loses to no data.
func TestChoiceBesideBroughtFile(t *testing.T) {
	own, empty, brought := holding(5, "own", 4, 10), holding(0, "e", 0, 0), holding(5, "x", 4, 99)
	for want, data := range map[string][3]protocol.SealReply{"b": {empty, own, brought}, "c": {empty, empty, brought}} {
		g, a := sealedWith(group.Holders{N: 1, Members: []string{"gone"}}, data)
		g.Starts = []group.Start{{Epoch: 4, ReplID: "own"}}
		if got, reason := choose(g, a, time.Minute); got == nil || got.Addr != want {
			t.Errorf("chose %+v, reason %q; want %s", got, reason, want)
		}
	}
}

// The holders in a backup of another group are not waited for.
func TestFirstEpochWithBackup(t *testing.T) {
	g, a, now := newborn(group.KnownLevel)
	for _, addr := range g.Addrs() {
		a.answer(addr, g.ID, "9:2:w,x,y,z", nil, now)
		a.node(addr).promised, a.node(addr).probe.Promised = 0, 0
	}
	if got := decided(Step(g, a, now)); got != "seal 1" {
		t.Errorf("decided %q", got)
	}
}

// The configuration names a, which may be a replica.
func TestRelativesBeforeFirstEpoch(t *testing.T) {
	replica := func(master, link string) protocol.ProbeReply {
		return protocol.ProbeReply{Role: protocol.RoleReplica, MasterAddr: master, Link: link, ReplID: "x"}
	}
	master := protocol.ProbeReply{Role: protocol.RoleMaster, ReplID: "x"}
	listing := master
	listing.Replicas = []protocol.Replica{{Addr: "b:1", RunID: "b:1"}}
	for name, c := range map[string]struct {
		nodes map[string]protocol.ProbeReply
		want  string
	}{
		"its master":                  {map[string]protocol.ProbeReply{"a:1": replica("b:1", protocol.LinkUp)}, "add b:1"},
		"its master, which is down":   {map[string]protocol.ProbeReply{"a:1": replica("b:1", protocol.LinkDown)}, "add b:1"},
		"its master on its machine":   {map[string]protocol.ProbeReply{"a:1": replica("127.0.0.1:2", protocol.LinkUp)}, "add a:2"},
		"the master of its master":    {map[string]protocol.ProbeReply{"a:1": replica("b:1", protocol.LinkUp), "b:1": replica("c:1", protocol.LinkUp)}, "add c:1"},
		"its replica":                 {map[string]protocol.ProbeReply{"a:1": listing}, "add b:1"},
		"its master is known":         {map[string]protocol.ProbeReply{"a:1": replica("b:1", protocol.LinkUp), "b:1": master}, "prefer b:1"},
		"known under another address": {map[string]protocol.ProbeReply{"a:1": replica("alias:1", protocol.LinkUp), "b:1": master}, "prefer b:1"},
	} {
		g, a, now := newborn(group.KnownLevel)
		g.Master.Addr, g.ID, g.Nodes = "a:1", g.Founding, map[string]group.Node{}
		for addr, p := range c.nodes {
			g.Nodes[addr], p.RunID = group.Node{Addr: addr}, addr
			a.Connected(addr, addr, &protocol.HelloReply{RunID: addr})
			a.Probed(addr, &p, nil, now)
		}
		got := ""
		for _, action := range Step(g, a, now).Actions {
			switch commit, _ := action.(Commit); c := commit.Command.(type) {
			case *group.See:
				got = "add " + c.Nodes[0].Addr
			case *group.Seal:
				got = "prefer " + c.Prefer
			}
		}
		if got != c.want {
			t.Errorf("%s: decided %q, want %q", name, got, c.want)
		}
	}
}
