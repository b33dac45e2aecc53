package election

import (
	"context"
	"encoding/json"
	"io"
	"strings"
	"time"

	"holdfast/backend/netio/pace"
	"holdfast/backend/resp"
	"holdfast/election/internal/group"
)

// watchPace is how often a watcher hears of a topology that has not changed.
const watchPace = time.Second

// holdfast is HOLDFAST HELLO|WATCH|FAILOVERS|REPORT|VERDICT|OUTAGE|INTRODUCE|LEAD, as the package documentation
// describes them.
func holdfast(c *conn, args [][]byte) {
	switch sub := strings.ToUpper(string(args[0])); {
	case sub == "HELLO" && len(args) >= 2:
		c.nativeHello(stringsOf(args[1:]))
	case sub == "WATCH" && len(args) == 2:
		c.watch(string(args[1]))
	case sub == "FAILOVERS" && len(args) == 2:
		c.failovers(string(args[1]))
	case sub == "REPORT" && len(args) == 2:
		c.report(args[1])
	case sub == "VERDICT" && len(args) == 3:
		c.verdict(string(args[1]), string(args[2]))
	case sub == "OUTAGE" && len(args) == 3:
		c.outage(string(args[1]), string(args[2]))
	case sub == "INTRODUCE":
		c.introduce(args[1:])
	case sub == "LEAD" && len(args) > 1:
		c.lead(args[1:])
	default:
		c.fail("ERR unknown subcommand or wrong number of arguments for '" + string(args[0]) + "'. Try HELLO, WATCH, FAILOVERS.")
	}
}

// watch sends the topology of a group, again and again, until the client closes the connection.
// The connection serves nothing else then.
func (c *conn) watch(name string) {
	s := c.server.s
	if !s.machine.knows(name) && !s.configured(name) {
		c.fail("ERR No such master with that name")
		return
	}
	c.closing = true
	if !c.flush() {
		return
	}
	c.server.watchers.add(name, 1)
	defer c.server.watchers.add(name, -1)
	gone := make(chan struct{})
	c.feeding.Add(1)
	go func() { defer c.feeding.Done(); defer close(gone); io.Copy(io.Discard, c.nc) }()
	defer c.feeding.Wait()
	defer c.nc.Close()
	w := s.machine.watch(name)
	again := pace.NewTimer(watchPace)
	defer again.Stop()
	for {
		t, changed := w.Next()
		if t != nil {
			told := *t
			if !c.knowsProgress {
				told.GroupID = ""
			}
			told.Leaderless = s.whyLeaderless()
			told.Sentinels = s.machine.state.Load().SentinelAddrs()
			if !c.send(resp.AppendBulk(nil, told.Marshal())) {
				return
			}
		}
		select {
		case <-changed:
		case <-again.C:
			again.Next()
		case <-gone:
			return
		case <-s.stopped:
			return
		}
		if !s.machine.knows(name) && !s.configured(name) {
			return // it was removed; the next request is told so
		}
	}
}

// failovers replies the failovers of a group as JSON, the newest first.
func (c *conn) failovers(name string) {
	all := c.server.s.history.Failovers(name)
	b, err := json.Marshal(all)
	if err != nil { // no field of a failover can fail to marshal
		panic(err)
	}
	c.out = resp.AppendBulk(c.out, b)
}

func (s *Sentinel) configured(name string) bool {
	if s.machine.state.Load().Removed[name] {
		return false
	}
	for _, m := range s.cfg.Monitors {
		if m.Name == name {
			return true
		}
	}
	return false
}

func (c *conn) report(b []byte) {
	var r report
	if err := json.Unmarshal(b, &r); err != nil || r.ID == "" {
		c.fail("ERR cannot read the report")
		return
	}
	var contacts []byte
	led := false
	if !c.server.s.loop.look(func(l *loop) { led, contacts = l.takeReport(r), l.appendContacts(nil) }) || !led {
		c.fail(notLeader)
		return
	}
	if r.Level < group.LevelMembers {
		c.ok() // all that earlier releases know
		return
	}
	c.out = append(c.out, contacts...)
}

const notLeader = "NOTLEADER this sentinel does not lead"

// What HOLDFAST VERDICT answers.
const (
	verdictFine = iota
	verdictDown
	verdictGone
	verdictDead
)

func (c *conn) verdict(name, runID string) {
	answer := verdictFine
	c.inLoop(func(l *loop) {
		g := l.machine.state.Load().Groups[name]
		if g == nil {
			return
		}
		switch v := l.verdict(g, time.Now()); {
		case v.RunID != runID:
		case v.Down:
			answer = verdictDown
		case v.ProcessExited:
			answer = verdictDead
		case v.ConnRefused:
			answer = verdictGone
		}
	})
	c.out = resp.AppendInt(c.out, int64(answer))
}

// inLoop has the loop run f, and waits for that, like loop.do.
func (c *conn) inLoop(f func(l *loop)) bool { return c.server.s.loop.do(f) }

// lead runs the requests that only the leader can carry out.
func (c *conn) lead(args [][]byte) {
	switch what := strings.ToUpper(string(args[0])); {
	case what == "FAILOVER" && len(args) == 3:
		c.leadFailover(string(args[1]), string(args[2]) == "FORCE")
	case what == "RESET" && len(args) == 2:
		c.leadReset(string(args[1]))
	case what == "SET" && len(args) >= 4:
		options, err := optionsOf(args[2:])
		if err != nil {
			c.fail("ERR " + err.Error())
			return
		}
		c.leadCommit(string(args[1]), &group.Set{Options: options})
	case what == "RAFT" && len(args) > 1:
		c.leadRaft(stringsOf(args[1:]))
	case what == "MONITOR" && len(args) == 5:
		c.leadMonitor(stringsOf(args[1:]))
	case what == "REMOVE" && len(args) == 2:
		c.leadRemove(string(args[1]))
	case what == "MEMBER" && (len(args) == 4 || len(args) == 5 && string(args[4]) == passedOn):
		c.leadMember(stringsOf(args))
	case what == "OUTAGE" && len(args) == 5:
		c.leadOutage(stringsOf(args[1:]))
	case what == "INTRODUCE" && len(args) > 2:
		c.leadIntroduce(string(args[1]), stringsOf(args[2:]))
	default:
		c.fail("ERR unknown request to a leader")
	}
}

// leadWait bounds a request that is passed on to the leader, and the search
// for one.
const leadWait = 5 * time.Second

// throughLeader has the leader carry out a request, which may be this sentinel itself, and
// relays the reply. While no sentinel leads, it waits for a moment. It never repeats a request
// that may have been carried out, since that could cause a second failover.
func (c *conn) throughLeader(args ...string) {
	c.passOn(leadWait, args, func(ctx context.Context, leader group.Sentinel) (resp.Value, bool) {
		return c.server.s.askLeader(ctx, leader.Addr, args)
	})
}

// passOn is throughLeader with another wait and another way to ask the leader. ask returns false
// if the request is to be repeated.
func (c *conn) passOn(wait time.Duration, args []string, ask func(ctx context.Context, leader group.Sentinel) (resp.Value, bool)) {
	s := c.server.s
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	for {
		leader := s.raft.Leader()
		to, known := s.machine.state.Load().Sentinels[leader]
		switch {
		case leader == s.id:
			at := len(c.out)
			if c.lead(bytesOf(args)); string(c.out[at:]) != "-"+notLeader+"\r\n" {
				return
			}
			c.out = c.out[:at]
		case known:
			if v, settled := ask(ctx, to); settled {
				c.relay(v)
				return
			}
		}
		select {
		case <-ctx.Done():
			c.fail("NOQUORUM no sentinel leads: a majority of the sentinels must be reachable")
			return
		case <-s.stopped:
			cancel()
		case <-time.After(tick / 4):
		}
	}
}

// askLeader passes a request on. It returns false when the request was certainly not carried
// out: nobody answered, or a sentinel that does not lead.
func (s *Sentinel) askLeader(ctx context.Context, addr string, args []string) (v resp.Value, settled bool) {
	conn, err := s.dialPeer(ctx, addr, s.peerOptions())
	if err != nil {
		return v, false
	}
	defer conn.Close()
	v, err = conn.Do(ctx, append([]string{"HOLDFAST", "LEAD"}, args...)...)
	switch {
	case v.Kind == '-':
		return v, v.Text != notLeader
	case err != nil:
		v = resp.Value{Kind: '-', Text: "ERR the leading sentinel at " + addr + " was lost; the request may have been carried out: " + err.Error()}
	}
	return v, true
}

// relay passes on the reply of another sentinel: a status, an error, or a number.
func (c *conn) relay(v resp.Value) {
	switch v.Kind {
	case ':':
		c.out = resp.AppendInt(c.out, v.Int)
	case '-':
		c.fail(v.Text)
	default:
		c.out = resp.AppendSimple(c.out, v.Text)
	}
}

func bytesOf(args []string) [][]byte {
	out := make([][]byte, len(args))
	for i, a := range args {
		out[i] = []byte(a)
	}
	return out
}
