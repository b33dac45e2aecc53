package failover

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

type vitalsOf = map[string]protocol.Vitals

var (
	restartableVitals = protocol.Vitals{Known: true, Held: time.Minute, Stuck: true, Restartable: true, Busy: true}
	stuckVitals       = protocol.Vitals{Known: true, Held: time.Minute, Stuck: true, Busy: true}
	starvedVitals     = protocol.Vitals{Known: true, Starved: 90}
)

// stallStory is a story about progress, with its expected end.
type stallStory struct {
	vitals  vitalsOf                                    // the other nodes are healthy
	feed    func(r *protocol.Replica, at time.Duration) // what the master says of a replica while writes wait; nil: none wait
	port    *protocol.Outage                            // what the leader finds at the master's data port
	outages []protocol.Outage                           // what proxies report
	idleFor time.Duration                               // how long the proxies take to report
	proxies int
	disk    protocol.Disk // of the replicas
	change  func(g *group.Group)
	replica func(p *protocol.ProbeReply, at time.Duration) // changes what the replicas say

	replicasLeave bool
	deaf          bool // the leader
	stopping      bool // the master, once it has lost its replicas
	onTrial       bool // the master has succeeded an unreachable one at offset 0

	want string // the first decision; "": there is none
	says string // part of the conditions if there is none
}

func (c stallStory) say(addr string, at time.Duration, p *protocol.ProbeReply) {
	v, special := c.vitals[addr]
	if p.Vitals = v; !special {
		p.Vitals.Known = true
	}
	p.Stopping = c.stopping && addr == "a" && at > 1900*time.Millisecond
	if addr != "a" {
		p.Disk = c.disk
		if c.replica != nil {
			c.replica(p, at)
		}
	}
	for i := 0; c.feed != nil && i < len(p.Replicas); i++ {
		p.Offset = 1000
		c.feed(&p.Replicas[i], at)
	}
}

func (c stallStory) play(t *testing.T) {
	var got, says string
	watch := func(g *group.Group, a *Answers, now time.Time) {
		a.Level, a.Deaf, says = group.LevelProgress, c.deaf, a.Conditions(g).InfoLines()
		if c.onTrial && g.Starts == nil {
			a.onTrial, g.Starts = true, []group.Start{{Epoch: g.Epoch}}
		}
		a.PortChecked(CheckPort{Master: g.Opened}, c.port, now)
		if now.Sub(a.lease.since) < c.idleFor {
			return
		}
		for i, o := range c.outages {
			o.Witness, o.RunID, o.Epoch, o.For = fmt.Sprint("p", i), "a", g.Epoch, cmp.Or(o.For, time.Minute)
			a.OutageReported(o, "s1", c.proxies, now)
			a.OutageReported(o, "s2", c.proxies, now)
		}
	}
	story{say: c.say, change: c.change, watch: watch, replicasLeave: c.replicasLeave}.play(t, 8*time.Second, func(a Action) bool {
		commit, _ := a.(Commit)
		switch x := commit.Command.(type) {
		case *group.Seal:
			got = fmt.Sprintf("seal for %s, %s, %v", x.Prefer, x.Stall.Kind, x.Stall.Backoff)
		case *group.Switch:
			got = fmt.Sprintf("switch to %s, %s, %v", x.Candidate.Addr, x.Stall.Kind, x.Stall.Backoff)
		case *group.Change:
			got = fmt.Sprint(x.N, " of ", x.Members)
		}
		return got != ""
	})
	if got != c.want || got == "" && (!strings.Contains(says, c.says) || (says == "") != (c.says == "")) {
		t.Errorf("decided %q, and says %q; want %q and %q", got, says, c.want, c.says)
	}
}

func TestStalls(t *testing.T) {
	silent := func(r *protocol.Replica, at time.Duration) { r.Lag = at.Milliseconds() }
	repeats := func(*protocol.Replica, time.Duration) {}
	crawls := func(r *protocol.Replica, at time.Duration) { r.Acked += int64(at / time.Second) }
	onlyC := func(r *protocol.Replica, _ time.Duration) {
		if r.Addr == "c" {
			r.Acked = 1000
		}
	}
	slowAgo := func(ago time.Duration) func(*group.Group) {
		return func(g *group.Group) { g.Backoff = group.Backoff{Since: time.Unix(1000, 0).Add(-ago), For: time.Minute} }
	}
	working := protocol.Vitals{Known: true, Working: true}
	reading, held := protocol.Vitals{Known: true, Reading: true}, protocol.Vitals{Known: true, Held: 5 * time.Second}
	cut, toC := protocol.Outage{Reached: []string{"b", "c"}}, protocol.Outage{Reached: []string{"c"}}
	mute := protocol.Outage{Connects: true, Reached: cut.Reached}
	small := protocol.Outage{Connects: true, DropsLarge: true, Reached: cut.Reached}
	smallToB, smallToC, lately := small, small, small
	lately.For = 2 * time.Second
	smallToB.Reached, smallToC.Reached = []string{"b"}, toC.Reached
	reconnects := func(p *protocol.ProbeReply, at time.Duration) {
		if at%time.Second > 600*time.Millisecond {
			p.Link = protocol.LinkDown
		}
	}
	five := func(g *group.Group) {
		for _, addr := range []string{"d", "e"} {
			g.Nodes[addr] = group.Node{Addr: addr, RunID: addr, Incarnation: addr, Control: addr, Priority: 100, Up: true, Native: true}
			g.Holders.Members = append(g.Holders.Members, addr)
		}
	}
	inEpoch := func(epoch uint64) func(*protocol.ProbeReply, time.Duration) {
		return func(p *protocol.ProbeReply, _ time.Duration) { p.Link, p.DataEpoch = protocol.LinkDown, epoch }
	}
	unconfirmed := func(writeAcks int, holders ...string) func(*group.Group) {
		return func(g *group.Group) {
			g.Settings.WriteAcks, g.Holders.N, g.Holders.Members = writeAcks, 0, holders
			for _, addr := range g.Others() {
				n := g.Nodes[addr]
				n.Up = false
				g.Nodes[addr] = n
			}
		}
	}
	onlyBMayLead := func(p *protocol.ProbeReply, _ time.Duration) {
		if p.RunID != "b" {
			p.Priority = 0
		}
	}
	rising := func(g *group.Group) {
		g.Next = &group.Holders{Version: 4, N: 1, Members: g.Holders.Members}
		g.Settings.WriteAcks, g.Holders.N = 0, 0
	}
	wasFull := protocol.Disk{Known: true, Failed: time.Second}
	from := func(o ...protocol.Outage) []protocol.Outage { return o }

	for name, c := range map[string]stallStory{
		"healthy": {},

		"never reached, write-acks 0":         {outages: from(cut, cut), proxies: 3, replica: inEpoch(3), change: unconfirmed(0, "b", "c"), want: "seal for b, unreachable, 0s"},
		"never reached, lowered":              {outages: from(cut, cut), proxies: 3, replica: inEpoch(3), change: unconfirmed(1), says: "it is not replaced"},
		"never reached, for long":             {outages: from(cut, cut), proxies: 3, replica: inEpoch(3), change: unconfirmed(0), says: "it is not replaced"},
		"never reached, like its predecessor": {outages: from(cut, cut), proxies: 3, replica: inEpoch(3), onTrial: true, change: unconfirmed(0, "b", "c"), want: "0 of []"},

		"write-acks 0, idle proxies report late": {feed: silent, outages: from(cut, cut), idleFor: reportWait, proxies: 3, change: acks(0, false), replicasLeave: true, want: "seal for b, unreachable, 0s"},
		"write-acks 0, the leader is deaf":       {feed: silent, deaf: true, change: acks(0, false), replicasLeave: true, says: "problem0:acks-stopped"},
		"write-acks 0, the master stops":         {feed: silent, deaf: true, stopping: true, change: acks(0, false), replicasLeave: true, want: "0 of []"},
		"write-acks 0, only priority 0 is fed":   {feed: onlyC, replica: onlyBMayLead, outages: from(cut, cut), idleFor: reportWait, proxies: 3, change: unconfirmed(0, "b"), replicasLeave: true, want: "seal for b, unreachable, 0s"},
		"write-acks was about to rise":           {feed: silent, deaf: true, change: rising, want: "0 of [b c]"},
		"write-acks has just been set to 0":      {feed: silent, deaf: true, onTrial: true, change: func(g *group.Group) { g.Settings.WriteAcks = 0 }, want: "0 of [b c]"},

		"both links silent":          {feed: silent, want: "seal for b, unreachable, 0s"},
		"both links silent, strict":  {feed: silent, change: acks(1, true), want: "seal for b, unreachable, 0s"},
		"the stream does not arrive": {feed: repeats, want: "seal for b, unreachable, 0s"},
		"one replica stops":          {feed: onlyC, want: "1 of [c]"},
		"replicas advance slowly":    {feed: crawls},
		"replicas get a large unit":  {feed: repeats, vitals: vitalsOf{"b": working, "c": working}},

		"no stream, and reconnects":           {feed: repeats, replica: reconnects, want: "seal for b, unreachable, 0s"},
		"no stream after a slow master":       {feed: repeats, change: slowAgo(0), want: "seal for b, unreachable, 0s"},
		"no stream for four":                  {feed: repeats, change: five, want: "seal for b, unreachable, 0s"},
		"no stream for three of four":         {feed: onlyC, change: five, want: "1 of [c]"},
		"no stream, and none is needed":       {feed: repeats, change: acks(0, false), replicasLeave: true, want: "0 of []"},
		"no stream, and one replica is stuck": {feed: repeats, vitals: vitalsOf{"c": stuckVitals}, want: "0 of []"},
		"both replicas copy":                  {feed: repeats, replica: func(p *protocol.ProbeReply, _ time.Duration) { p.Link, p.Loading = protocol.LinkSync, true }, replicasLeave: true, want: "0 of []"},
		"both wait for their disks":           {feed: repeats, replica: func(p *protocol.ProbeReply, _ time.Duration) { p.Offset = 1000 }, want: "0 of []"},
		"the successor fails alike":           {feed: repeats, onTrial: true, want: "0 of []"},
		"it fails alike after small writes":   {feed: func(r *protocol.Replica, _ time.Duration) { r.Acked = 900 }, onTrial: true, want: "0 of []"},
		"it fails after real writes":          {feed: func(r *protocol.Replica, at time.Duration) { r.Acked, r.Lag = trialBytes, at.Milliseconds() }, onTrial: true, want: "seal for b, unreachable, 0s"},
		"it fails after a quiet trial": {feed: func(r *protocol.Replica, at time.Duration) {
			if at < trialFor+200*time.Millisecond {
				r.Acked = 1000
			}
		}, onTrial: true, want: "seal for b, unreachable, 0s"},
		"it fails alike, strict": {feed: repeats, onTrial: true, change: acks(1, true), want: "seal for b, unreachable, 1m0s"},

		"most proxies lose large packets":                      {outages: from(small, small), proxies: 3, change: slowAgo(0), vitals: vitalsOf{"a": {Known: true, Busy: true}}, want: "seal for b, unreachable, 0s"},
		"the only busy proxy loses them":                       {outages: from(small), proxies: 3, want: "seal for b, unreachable, 1m0s"},
		"it does so soon after a failover":                     {outages: from(lately), proxies: 3, change: slowAgo(0), want: "seal for b, unreachable, 0s"},
		"half of the proxies are on a machine that drops them": {outages: from(smallToB, smallToB), proxies: 4, says: "to other nodes too"},
		"all of them are":                                      {outages: from(smallToB), proxies: 1, says: "to other nodes too"},
		"they are lost with write-acks 0":                      {outages: from(small, small), proxies: 3, change: acks(0, false), want: "switch to b, unreachable, 0s"},
		"one proxy's machine drops them":                       {outages: from(smallToB), proxies: 3, says: "1 of 3 proxies (p0) except in small packets"},
		"every link drops them":                                {feed: repeats, outages: from(smallToB, smallToC), proxies: 3, onTrial: true, want: "0 of []"},

		"both replicas read":                   {feed: silent, vitals: vitalsOf{"b": reading, "c": reading}, says: "problem0:replica-reading"},
		"both read, strict":                    {feed: silent, vitals: vitalsOf{"b": reading, "c": reading}, change: acks(1, true), says: "problem0:replica-reading"},
		"one reads, one is cut off, strict":    {feed: silent, vitals: vitalsOf{"b": reading}, change: acks(1, true), want: "1 of [b]"},
		"only the master hears of the reads":   {feed: func(r *protocol.Replica, _ time.Duration) { r.Reading = true }, says: "problem0:replica-reading"},
		"released replicas read":               {feed: silent, vitals: vitalsOf{"b": held, "c": held}, says: "problem0:replica-reading"},
		"one replica reads":                    {feed: onlyC, vitals: vitalsOf{"b": reading}, want: "1 of [c]"},
		"one reads, and both must acknowledge": {feed: onlyC, vitals: vitalsOf{"b": reading}, change: acks(2, false), says: "problem0:replica-reading"},
		"both read past the limit":             {feed: silent, vitals: vitalsOf{"b": stuckVitals, "c": stuckVitals}, want: "0 of []"},

		"both disks fail":                      {disk: fails(), want: "1 of [b]"},
		"both fail, and both must acknowledge": {disk: fails(), change: acks(2, false), says: "problem0:holder-disk-failed"},

		"a command within the limit":   {vitals: vitalsOf{"a": {Known: true, Held: 9 * time.Second}}, feed: repeats, outages: from(cut), proxies: 1, says: "problem0:engine-held"},
		"stuck":                        {vitals: vitalsOf{"a": stuckVitals}, want: "seal for b, stuck, 1m0s"},
		"stuck, and so is a holder":    {vitals: vitalsOf{"a": stuckVitals, "c": stuckVitals}, says: "too few replicas answer"},
		"stuck, released replicas":     {vitals: vitalsOf{"a": stuckVitals, "b": {}, "c": {}}, says: "shown to be healthier"},
		"stuck, and needed by strict":  {vitals: vitalsOf{"a": stuckVitals}, change: acks(2, true), says: "too few replicas for write-acks 2"},
		"stuck within the backoff":     {vitals: vitalsOf{"a": stuckVitals}, change: slowAgo(50 * time.Second), says: "problem0:master-stuck"},
		"stuck in a client's command":  {vitals: vitalsOf{"a": restartableVitals}, change: slowAgo(time.Second), want: "seal for b, stuck, 0s"},
		"stuck, and nobody takes over": {vitals: vitalsOf{"a": restartableVitals, "b": {}, "c": {}}, says: "SIGKILL"},
		"stuck after the backoff":      {vitals: vitalsOf{"a": stuckVitals}, change: slowAgo(58 * time.Second), want: "seal for b, stuck, 2m0s"},
		"stuck after a calm hour":      {vitals: vitalsOf{"a": stuckVitals}, change: slowAgo(time.Hour), want: "seal for b, stuck, 1m0s"},

		"throttled":                 {vitals: vitalsOf{"a": starvedVitals}, want: "switch to b, throttled, 1m0s"},
		"throttled, like a replica": {vitals: vitalsOf{"a": starvedVitals, "b": starvedVitals}, want: "switch to c, throttled, 1m0s"},
		"all overloaded":            {vitals: vitalsOf{"a": starvedVitals, "b": starvedVitals, "c": {Known: true, Starved: 30}}, says: "notice0:master-throttled"},

		"port closed for all":         {feed: silent, port: &toC, want: "seal for c, unreachable, 0s"},
		"port closed for the leader":  {port: &cut},
		"all ports closed":            {feed: silent, port: &protocol.Outage{}, onTrial: true, want: "0 of []"},
		"most proxies cut off":        {outages: from(cut, toC), proxies: 3, change: slowAgo(0), want: "switch to c, unreachable, 0s"},
		"half of the proxies cut off": {outages: from(cut), proxies: 2, want: "switch to b, unreachable, 1m0s"},
		"a minority cut off":          {outages: from(cut), proxies: 3, says: "1 of 3 proxies (p0)"},
		"the proxy reaches no node":   {outages: from(protocol.Outage{}), proxies: 1, says: "problem0:master-unreachable"},
		"the port is mute":            {outages: from(mute), proxies: 1, want: "switch to b, unreachable, 1m0s"},
		"the port is mute under load": {outages: from(mute), proxies: 1, vitals: vitalsOf{"a": {Known: true, Busy: true}}},

		"port closed, disks were full":     {feed: silent, port: &toC, disk: wasFull, want: "seal for c, unreachable, 0s"},
		"stuck, disks were full":           {vitals: vitalsOf{"a": stuckVitals}, disk: wasFull, want: "seal for b, stuck, 1m0s"},
		"throttled, disks were full":       {vitals: vitalsOf{"a": starvedVitals}, disk: wasFull, says: "notice0:master-throttled"},
		"the first of two proxies reports": {outages: from(protocol.Outage{For: time.Second, Reached: cut.Reached}), proxies: 2},
		"N stays during the backoff":       {feed: silent, outages: from(mute), proxies: 1, change: slowAgo(0), onTrial: true, replicasLeave: true, says: "master-unreachable"},
	} {
		t.Run(name, c.play)
	}
}

func TestDrainOfAnUnreachableMasterIsShort(t *testing.T) {
	for n, short := range []bool{false, true} {
		switching := func(g *group.Group) {
			g.Phase, g.Candidate, g.Stall = group.Switching, group.Master{Addr: "b", RunID: "b"}, &group.Stall{Kind: group.Unreachable}
			g.Holders.N = n
		}
		end, at, _ := story{say: stallStory{}.say, change: switching}.play(t, 2*drainDeadline, func(a Action) bool {
			commit, _ := a.(Commit)
			_, seals := commit.Command.(*group.Seal)
			return seals
		})
		if end == nil || (at < time.Second/2) != short {
			t.Errorf("N = %d: %v after %v", n, end, at)
		}
	}
}

func TestBackoff(t *testing.T) {
	for name, c := range map[string]struct {
		slow      func(second int) bool
		newLeader int // seconds between two elections
		want      string
	}{
		"every master is slow":        {func(int) bool { return true }, 3600, "[0 1 3 7 15 31 47]"},
		"and the leader changes":      {func(int) bool { return true }, 7, "[0 1 3 7 15 31 47]"},
		"a slow command is retried":   {func(s int) bool { return s%15 < 5 }, 3600, "[0]"},
		"separate incidents, in time": {func(s int) bool { return s%720 == 0 }, 3600, "[0 12 24 36 48]"},
	} {
		var b backoff
		var committed group.Backoff
		var minutes []int
		for second := range 3600 {
			now := time.Unix(int64(second), 0)
			if second%c.newLeader == 0 {
				b = backoff{}
			}
			if b.observe(committed, c.slow(second), now); c.slow(second) && b.left(now) == 0 {
				committed, minutes = group.Backoff{Since: now, For: b.next(now)}, append(minutes, second/60)
			}
		}
		if got := fmt.Sprint(minutes); got != c.want {
			t.Errorf("%s: failovers in the minutes %s, want %s", name, got, c.want)
		}
	}
}
