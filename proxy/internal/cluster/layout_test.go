package cluster

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/proxy/internal/address"
)

func TestSlot(t *testing.T) {
	if got := Slot([]byte("123456789")); got != 0x31c3 { // the check value of CRC-16/XMODEM
		t.Errorf("got %#x", got)
	}
	for key, tag := range map[string]string{"x{a}y": "a", "{a}{b}": "a", "{{a}}": "{a", "}{a}": "a"} {
		if Slot([]byte(key)) != Slot([]byte(tag)) {
			t.Errorf("%q is not hashed as %q", key, tag)
		}
	}
	if slot := Slot([]byte("{}{a}")); slot == Slot(nil) || slot == Slot([]byte("a")) {
		t.Error("a key with an empty tag is not hashed as a whole")
	}
}

// viewsOf expands a short notation. A view lists "ID FLAGS MASTER EPOCH SLOTS" for each node, separated
// by semicolons, and begins with the reporting node. Node x has the address x:1.
func viewsOf(t *testing.T, short ...string) map[string]*View {
	t.Helper()
	views := map[string]*View{}
	for _, view := range short {
		text, self := "", "myself,"
		for node := range strings.SplitSeq(view, ";") {
			f := strings.Fields(node)
			text += fmt.Sprintf("%s %[1]s:1@2 %s%s %s 0 0 %s connected %s\n", f[0], self, f[1], f[2], f[3], strings.Join(f[4:], " "))
			self = ""
		}
		v := mustParseNodes(t, text)
		views[v.Self+":1"] = v
	}
	return views
}

func mustParseNodes(t *testing.T, text string) *View {
	t.Helper()
	v, err := ParseNodes(text, "seed:9")
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// describeLayout lists each shard's master, replicas and number of slots, and then Layout.Masters.
func describeLayout(l *Layout) (text string) {
	for i, t := range l.Shards {
		text += t.Master.RunID
		for _, r := range t.Replicas {
			text += "+" + r.RunID
		}
		if !t.Serves() {
			text += "(down)"
		}
		text += fmt.Sprintf("=%d ", l.SlotCount(i))
	}
	return text + fmt.Sprint(l.Masters())
}

func TestLayoutFollowsViews(t *testing.T) {
	const (
		a, b, r  = "a master - 1 0-9", "b master - 2 10-19", "r slave a 1"
		fromA    = a + ";" + b + ";" + r
		fromB    = b + ";" + a + ";" + r
		promoted = "r master - 3 0-9; a master - 1;" + b
		n        = "n master - 0"
	)
	type step struct {
		want  string
		views []string
	}
	then := func(want string, views ...string) step { return step{want, views} }
	for name, steps := range map[string][]step{
		"nobody answers": {then("a+r=10 b=10 [0 1]")},
		"failover": {
			then("a+r(down)=10 b=10 [0 1]", b+"; a master,fail - 1 0-9;"+r),
			then("r=10 b=10 [0 1]", promoted, fromB),
			then("r=10 b=10 [0 1]", fromA), // only the old master answers, and knows nothing
			then("r+a=10 b=10 [0 1]", "a slave r 3; r master - 3 0-9;"+b, promoted),
		},
		"a minority reports a failure": {then("a+r=10 b=10 [0 1]", fromB, r+"; a master,fail - 1 0-9;"+b)},
		"the target is polled first":   {then("a+r=9 b=11 [0 1]", fromA, "b master - 2 9-19; a master - 1 0-8;"+r)},
		"the source is polled first":   {then("a+r=9 b=11 [0 1]", "a master - 1 0-8; b master - 2 9-19;"+r, fromB)},
		"the demotion is reported before the promotion": {
			then("a+r=10 b=10 [0 1]", b+"; a slave r 1;"+r),
			then("a=10 b=10 [0 1]", b+"; a slave r 3; r master - 3"),
			then("r+a=10 b=10 [0 1]", b+"; a slave r 3; r master - 3 0-9"),
		},
		"a shard comes and goes": {
			then("a+r=10 b=10 n=0 [0 1 2]", fromA+";"+n, n+";"+fromA),
			then("a+r=10 b=10 n=0 [0 1]", fromA+";"+n),
			then("a+r=9 b=10 n=1 [2 0 1]", fromA+";"+n, "n master - 3 0;"+fromA),
			then("a+r=10 b=10 (down)=0 [0 1]", "a master - 4 0-9;"+b+";"+r, "n master - 3;"+fromA),
		},
		"a master loses its last slot": {
			then("a+r=0 b=20 [1]", fromA, "b master - 2 0-19; a master - 1;"+r),
			then("(down)=0 b+a+r=20 [1]", "b master - 2 0-19; a slave b 2; r slave b 2"),
		},
	} {
		l := NewLayout(nil).Update(viewsOf(t, fromA, fromB))
		for i, s := range steps {
			if l = l.Update(viewsOf(t, s.views...)); describeLayout(l) != s.want {
				t.Errorf("%s, step %d: got %s, want %s", name, i, describeLayout(l), s.want)
			}
			if again := l.Update(viewsOf(t, s.views...)); again.Version != l.Version {
				t.Errorf("%s, step %d: the same views gave a new version, %s", name, i, describeLayout(again))
			}
		}
	}
}

// If a new replica were not polled until its master knows of it, it would come and go with every poll.
func TestLayoutPollsDisputedReplica(t *testing.T) {
	l := NewLayout(nil).Update(viewsOf(t, "a master - 1 0; r master - 2", "r slave a 1; a master - 1 0"))
	if got := describeLayout(l); got != "a+r=1 [0]" || len(l.ToPoll()) != 2 {
		t.Errorf("got %s, polling %v", got, l.ToPoll())
	}
	if l = l.Update(viewsOf(t, "a master - 1 0; r slave a 1")); len(l.ToPoll()) != 1 {
		t.Errorf("still polling %v", l.ToPoll())
	}
}

func TestViewsOfDifferentClusters(t *testing.T) {
	const ours, foreign = "a master - 1 0-9; r slave a 1", "x master - 9 0-9"
	for view, same := range map[string]bool{
		"r slave a 1; a master - 1 0-9": true,
		"r master - 2 0-9":              true, // it was promoted, and has forgotten its master
		"r master - 2 0-5":              false,
		"r slave x 9;" + foreign:        false,
	} {
		if v := viewsOf(t, ours, view); v["a:1"].SameCluster(v["r:1"]) != same {
			t.Errorf("%s: want %v", view, same)
		}
	}
	if v := Majority(viewsOf(t, ours, foreign), 2); v != nil {
		t.Errorf("%s won a tie", v.Self)
	}
	if v := Majority(viewsOf(t, ours, foreign, "r slave a 1; a master - 1 0-9"), 3); v == nil || v.Self == "x" {
		t.Errorf("the majority is %+v", v)
	}
}

func TestLayoutMarksMovingSlots(t *testing.T) {
	l := NewLayout(nil).Update(viewsOf(t, "a master - 1 0-9 [9->-b] [16383-<-b]"))
	if !l.Moving(9) || !l.Moving(16383) || l.Moving(8) || l.Owner(16383) != NoShard {
		t.Error("wrong slots are moving or owned")
	}
}

func TestLayoutAddresses(t *testing.T) {
	for _, c := range []struct {
		field, entry   string
		hostnames      bool
		redirect, want string
	}{
		{field: "127.0.0.2:1", redirect: ":1", want: "127.0.0.2:1"},
		{field: "::1:1@2", redirect: "::1:1", want: "[::1]:1"},
		{field: ":1@2", redirect: "seed:9", want: "seed:9"},
		{field: "127.0.0.2:1@2,,tls-port=0,shard-id=x", hostnames: true, redirect: "?:1", want: "127.0.0.2:1"},
		{field: "127.0.0.2:1@2,db", redirect: "db:1", want: "127.0.0.2:1"},
		{field: "127.0.0.2:1@2,db,shard-id=x", hostnames: true, redirect: "127.0.0.2:1", want: "db:1"},
		{field: "127.0.0.2:1@2", entry: "127.0.0.2=nat", redirect: "127.0.0.2:1", want: "nat:1"},
		{field: "127.0.0.2:1@2", entry: "127.0.0.2:1=nat:7", redirect: "127.0.0.2:1", want: "nat:7"},
	} {
		v := mustParseNodes(t, "a "+c.field+" myself,master,newflag - 0 0 1 connected 0\nx :0@0 handshake - 0 0 0 connected\n")
		v.Hostnames = c.hostnames
		l := NewLayout(address.NewMap(strings.Fields(c.entry))).Update(map[string]*View{"seed:9": v})
		if got, resolved := l.Shards[0].Master.Addr, l.Resolve(c.redirect, c.want); got != c.want || resolved != c.want {
			t.Errorf("%+v: dials %s, and %s after the redirect", c, got, resolved)
		}
	}
}

// The nodes do not know their endpoint. Node a answers at gate:1, and redirects to the port of b.
func TestUnknownEndpoint(t *testing.T) {
	for _, c := range []struct{ b, c, entry, want string }{
		{b: "b:2", c: "c:3 master", want: "gate:2"},
		{b: "b:2", c: "c:3 master", entry: "b=nat", want: "nat:2"},
		{b: "b:2", c: "c:3 master", entry: "b:2=nat:7", want: "nat:7"},
		{b: "b:2", c: "c:2 master,fail", want: "gate:2"},
		{b: "a:2", c: "c:2 master", want: "a:2"}, // one port of the gateway cannot lead to both
	} {
		v := mustParseNodes(t, "a a:1 myself,master - 0 0 1 connected 0\nb "+c.b+" master - 0 0 2 connected 1\nc "+c.c+" - 0 0 3 connected")
		v.Gateway = "gate"
		l := NewLayout(address.NewMap(strings.Fields(c.entry))).Update(map[string]*View{"gate:1": v})
		second := *v
		second.Gateway = "another"
		l = l.Update(map[string]*View{"another:1": &second, "gate:1": v})
		if got, resolved := l.Shards[1].Master.Addr, l.Resolve(":2", "gate:1"); got != c.want || resolved != c.want {
			t.Errorf("%+v: dials %s, and %s after the redirect", c, got, resolved)
		}
	}
}

func TestRedirectsFindANodeThatWasAloneAtFirst(t *testing.T) {
	l := NewLayout(nil).Update(map[string]*View{"seed:9": mustParseNodes(t, "a :9@2 myself,master - 0 0 1 connected 0")})
	l = l.Update(map[string]*View{"seed:9": mustParseNodes(t, "a ip:9@2 myself,master - 0 0 1 connected 0\nb ip:8@2 master - 0 0 2 connected 1")})
	if back, forth := l.Resolve("ip:9", "ip:8"), l.Resolve(":8", "seed:9"); l.ShardAt(back) != 0 || l.ShardAt(forth) != 1 {
		t.Errorf("the redirects lead to %s and %s", back, forth)
	}
}

func TestLayoutIgnoresOutdatedOwnAddress(t *testing.T) {
	own := mustParseNodes(t, "a old:1@2 myself,master - 0 0 1 connected 0")
	other := mustParseNodes(t, "r r:1@2 myself,slave a 0 0 1 connected\na new:1@2 master - 0 0 1 connected 0")
	l := NewLayout(nil).Update(map[string]*View{"seed:9": own, "r:1": other}).Update(map[string]*View{"new:1": own})
	if got := l.Shards[0].Master.Addr; got != "new:1" {
		t.Errorf("dials %s", got)
	}
}

func TestResetMasterHasLeft(t *testing.T) {
	const a, b = "a master - 2 0-9", "b master - 1 10-16383"
	if l := NewLayout(nil).Update(viewsOf(t, "a master - 2 0-16383", b+";"+a)); l.SlotCount(l.ShardAt("b:1")) != Slots-10 || l.SlotCount(NoShard) != 0 {
		t.Error("a reset master has outbid the others in the first layout")
	}
	for view, want := range map[string]bool{
		a + ";" + b:                      false,
		"r master - 3 0-9;" + b:          false,
		"a master - 2 0-16383":           true,
		"a master - 2 0; x master - 3 1": true,
	} {
		for _, v := range viewsOf(t, view) {
			if got := v.HasLeft(viewsOf(t, a+";"+b, b+";"+a)); got != want {
				t.Errorf("%s: got %v", view, got)
			}
			if v.HasLeft(viewsOf(t, view, "e master - 0")) {
				t.Errorf("%s has left a cluster in which it alone has slots", view)
			}
		}
	}
}

func TestParseNodesRejectsDamage(t *testing.T) {
	const line = "a a:1@2 myself,master - 0 0 1 connected "
	for _, text := range []string{"", "OK", line + "16384", line + "-1", line + "5-4", line + "[", strings.Replace(line, "myself,", "", 1)} {
		if _, err := ParseNodes(text, "a:1"); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}
