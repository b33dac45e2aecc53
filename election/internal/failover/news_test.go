package failover

import (
	"errors"
	"testing"
	"time"

	"holdfast/backend/protocol"
)

// Of the PROBE replies only those are news that say something new, or that Step has asked for.
func TestNewsOfProbes(t *testing.T) {
	now := time.Now()
	a := NewAnswers(1, now)
	reply := func(change func(*protocol.ProbeReply)) *protocol.ProbeReply {
		p := &protocol.ProbeReply{SealReply: protocol.SealReply{RunID: "r"}, Role: protocol.RoleMaster, Link: protocol.LinkNone,
			Replicas: []protocol.Replica{{Addr: "b", State: protocol.StateOnline}, {Addr: "c", State: protocol.StateOnline}}}
		change(p)
		return p
	}
	same := func(*protocol.ProbeReply) {}
	for _, c := range []struct {
		name  string
		reply *protocol.ProbeReply
		err   error
		news  bool
	}{
		{"the first", reply(same), nil, true},
		{"the same", reply(same), nil, false},
		{"more data, a new nonce, replicas in another order", reply(func(p *protocol.ProbeReply) {
			p.Offset, p.Nonce = 10, "n"
			p.Replicas = []protocol.Replica{{Addr: "c", State: protocol.StateOnline, Acked: 10}, {Addr: "b", State: protocol.StateOnline, Lag: 1}}
		}), nil, false},
		{"a replica that is not online", reply(func(p *protocol.ProbeReply) { p.Replicas[0].State = "wait_bgsave" }), nil, true},
		{"a faulty disk", reply(func(p *protocol.ProbeReply) { p.Disk.Fault = "full" }), nil, true},
		{"a refusal", nil, errors.New("STALE"), true},
	} {
		if news := a.Probed("a", c.reply, c.err, now); news != c.news {
			t.Errorf("%s: news %v", c.name, news)
		}
	}
	a.Probed("a", reply(same), nil, now)
	a.node("a").probing = true
	if !a.Probed("a", reply(same), nil, now) {
		t.Error("Step waits for an answer that is no news")
	}
}
