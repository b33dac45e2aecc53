package subscriber

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"syscall"
	"testing"

	"holdfast/backend/protocol"
	"holdfast/election/topology"
	"holdfast/proxy/internal/link"
	"holdfast/proxy/internal/reload"
)

// masters are the servers of the stories below, by name.
var masters = map[string]Master{
	"redis":      {Term: Term{Addr: "a"}, Current: true},
	"other":      {Term: Term{Addr: "b"}, Current: true},
	"successor":  {Term: Term{Addr: "b"}, Current: true, Planned: true},
	"replaced":   {Term: Term{Addr: "a"}},
	"node":       {Term: Term{"a", "run", 1}, Current: true, Native: true},
	"restarted":  {Term: Term{"a", "run2", 1}, Current: true, Native: true},
	"member":     member("g", 1),
	"handshake":  {},
	"nextmember": member("g", 2),
}

func member(group string, epoch uint64) Master {
	return Master{
		Term: Term{"a", "run", epoch}, Current: true, Native: true, InGroup: true,
		Hello:    protocol.HelloReply{Group: group, Capabilities: protocol.CapCursors},
		Topology: &topology.Topology{Epoch: epoch, LosslessFrom: 1},
	}
}

var causes = map[string]link.Cause{"dropped": link.Dropped, "closed": link.Closed, "timeout": link.TimedOut, "refused": link.NotExecuted, "reconfigured": link.Reconfigured}

// play reports the events of a story, and returns what the restorer has asked for.
func play(t *testing.T, r *Restorer, story string) (asked []string) {
	note := func(what string, happened bool) {
		if happened {
			asked = append(asked, what)
		}
	}
	for event := range strings.SplitSeq(story, ", ") {
		verb, name, _ := strings.Cut(event, " ")
		m := masters[name]
		if cause, is := causes[verb]; is {
			r.Lose(m, cause)
			continue
		}
		switch verb {
		case "open":
			note("close", r.Opened(m))
		case "restore":
			p := r.Restore(m, true)
			note("close", p.Obstacle != "")
			note("probe", p.Probe)
			note("resume", p.Resume)
		case "serves":
			note("close", r.Serves(m))
		case "restored":
			r.Restored()
		case "drain":
			note("ping", r.Drain())
		case "cursor":
			r.Mark(protocol.Cursor{Position: protocol.Position{Epoch: 1}})
		case "portclosed":
			r.DialFailed(syscall.ECONNREFUSED)
		case "unreachable":
			r.DialFailed(errors.New("no route to host"))
		case "unused":
			r.ForgetLoss()
		default:
			t.Fatalf("unknown event %q", event)
		}
	}
	return asked
}

func TestStories(t *testing.T) {
	for _, c := range []struct {
		story, asked string
		state        State
	}{
		{"open redis", "", Live},
		{"open redis, drain, drain", "ping", Draining},
		{"open redis, drain, dropped replaced, drain", "ping", Lost},
		{"open redis, dropped replaced, open other, restore other, drain", "", Restoring},
		{"open redis, dropped replaced, open other, restore other, restored", "", Live},

		// The master has kept serving.
		{"open redis, closed redis, open redis", "close", Lost},
		{"open redis, timeout redis, unreachable, open redis", "close", Lost},
		{"open redis, closed redis, closed handshake, open redis", "close", Lost},
		{"open redis, refused redis, open redis", "close", Lost},
		{"open node, closed node, portclosed, open node", "close", Lost},
		{"open redis, closed redis, open successor", "close", Lost},
		{"open node, refused node, open node, restore node, serves node", "probe close", Restoring},
		{"open node, refused node, open node, restore node, closed restarted, open node, restore node, serves node", "probe probe close", Restoring},
		{"open redis, dropped replaced, open other, restore other, closed other, open other", "close", Lost},

		// It has not.
		{"open redis, closed redis, portclosed, open redis", "", Lost},
		{"open redis, closed redis, open other", "", Lost},
		{"open redis, closed replaced, open successor", "", Lost},
		{"open redis, closed redis, unreachable, open successor", "", Lost},
		{"open node, closed node, open restarted", "", Lost},
		{"open node, refused node, open restarted, restore restarted, serves restarted", "probe", Restoring},
		{"open redis, dropped replaced, open other, restore other, refused other, open other", "", Lost},

		// Nobody has missed anything.
		{"open redis, reconfigured redis, open redis", "", Lost},
		{"open redis, closed redis, unused, open redis", "", Lost},

		// A group replays.
		{"open member, cursor, closed member, open member, restore member", "resume", Restoring},
		{"open member, cursor, refused member, open nextmember, restore nextmember", "resume", Restoring},
		{"open member, closed member, open member, restore member", "close", Restoring},
		{"open member, cursor, closed member, open redis, restore redis", "", Restoring},
	} {
		var r Restorer
		if asked := strings.Join(play(t, &r, c.story), " "); asked != c.asked || r.State() != c.state {
			t.Errorf("%s: asked for %q in state %d, want %q in state %d", c.story, asked, r.State(), c.asked, c.state)
		}
	}
}

// A reload in the middle of a story does not change its end.
func TestReload(t *testing.T) {
	for _, c := range []struct{ before, after, asked string }{
		{"open redis, closed redis", "open redis", "close"},
		{"open node, closed node", "open restarted", ""},
		{"open member, cursor, closed member", "open nextmember, restore nextmember", "resume"},
		{"open member, closed member", "open member, restore member", "close"},
	} {
		var old, next Restorer
		var sent, received reload.NodeQueue
		play(t, &old, c.before)
		old.Confirm(Changes["psubscribe"], "n*")
		old.Save(&sent, true)
		if b, _ := json.Marshal(sent); json.Unmarshal(b, &received) != nil {
			t.Fatalf("cannot read %s", b)
		}
		next.Lose(Master{}, link.Dropped)
		next.Adopt(&received, "")
		if old.Resumes(true) && !reflect.DeepEqual(old.bookmark, next.bookmark) {
			t.Errorf("%s: the bookmark %+v has become %+v", c.before, old.bookmark, next.bookmark)
		}
		if asked := strings.Join(play(t, &next, c.after), " "); asked != c.asked {
			t.Errorf("%s, reload, %s: asked for %q, want %q", c.before, c.after, asked, c.asked)
		}
	}
}

func TestWhenSubscriptionsMayResume(t *testing.T) {
	for _, c := range []struct {
		cursor, now, losslessFrom uint64 // epochs
		drained                   bool
		group                     string
		want                      bool
	}{
		{cursor: 2, now: 2, want: true},
		{cursor: 2, now: 5, losslessFrom: 2, want: true},
		{cursor: 2, now: 3, drained: true, want: true},
		{cursor: 0, now: 3, losslessFrom: 1},
		{cursor: 2, now: 3},
		{cursor: 2, now: 4, drained: true},
		{cursor: 2, now: 5, losslessFrom: 3},
		{cursor: 2, now: 3, losslessFrom: 3, drained: true},
		{cursor: 3, now: 2, losslessFrom: 1},
		{cursor: 2, now: 2, group: "other"},
	} {
		b := bookmark{group: c.group, cursor: protocol.Cursor{Position: protocol.Position{Epoch: c.cursor}, Drained: c.drained}}
		why := b.obstacle(&topology.Topology{Epoch: c.now, LosslessFrom: c.losslessFrom}, protocol.HelloReply{Capabilities: protocol.CapCursors})
		if (why == "") != c.want {
			t.Errorf("%+v: %q", c, why)
		}
	}
}
