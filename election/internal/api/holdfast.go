package api

import (
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/netio/pace"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/conf"
	"holdfast/election/internal/group"
	"holdfast/election/internal/health"
	"holdfast/election/internal/roster"
)

// watchInterval is how often HOLDFAST WATCH resends an unchanged topology.
const watchInterval = time.Second

// holdfast dispatches the HOLDFAST subcommands, which docs/internals/protocol.md describes.
func holdfast(c *conn, args [][]byte) {
	c.native = true
	switch sub := strings.ToUpper(string(args[0])); {
	case sub == "HELLO" && len(args) >= 2:
		c.nativeHello(stringsOf(args[1:]))
	case sub == "WATCH" && (len(args) == 2 || len(args) == 4 || len(args) == 5):
		c.watch(string(args[1]), stringsOf(args[2:]))
	case sub == "FAILOVERS" && len(args) == 2:
		c.records(c.server.History.Failovers(string(args[1])))
	case sub == "FAILOVERS" && len(args) == 3 && strings.EqualFold(string(args[2]), "EVENTS"): // existing ACL users may run this
		c.records(c.server.History.Events(string(args[1])))
	case sub == "PROXIES" && len(args) == 2:
		name := string(args[1])
		c.bulks(c.server.watchers.running.list(name, c.server.Local.Snapshot(name).Groups[name].Proxies))
	case sub == "CONFIG" && len(args) >= 2:
		c.inForce(args[1:])
	case sub == "REPORT" && len(args) == 2:
		c.report(args[1])
	case sub == "VERDICT" && len(args) == 3:
		c.verdict(string(args[1]), string(args[2]))
	case sub == "OUTAGE" && len(args) == 3:
		c.outage(string(args[1]), string(args[2]))
	case sub == "FLOAT" && len(args) == 3:
		c.float(string(args[1]), args[2])
	case sub == "INTRODUCE":
		c.introduce(args[1:])
	case sub == "LEAD" && len(args) > 1:
		c.lead(args[1:])
	default:
		c.fail("ERR unknown subcommand or wrong number of arguments for '" + string(args[0]) + "'. Try HELLO, WATCH, FAILOVERS.")
	}
}

// nativeHello handles HOLDFAST HELLO 1 [CAPA word …].
func (c *conn) nativeHello(args []string) {
	if args[0] != "1" {
		c.fail("ERR this sentinel speaks version 1 of the native protocol, not '" + args[0] + "'")
		return
	}
	fields := []string{"part", "sentinel", "id", c.server.ID}
	c.knowsProgress = protocol.Declares(args, protocol.CapProgress)
	c.knowsRedirects = protocol.Declares(args, protocol.CapRedirects)
	c.knowsCursors = protocol.Declares(args, protocol.CapCursors)
	c.knowsVersions = protocol.Declares(args, protocol.CapVersions)
	if c.knowsProgress {
		identity, _ := json.Marshal(c.server.Raft.Identity()) // no field can fail to marshal
		fields = append(fields, "identity", string(identity), "capa", protocol.CapTransfer+" "+protocol.CapFieldExpiry+" "+protocol.CapVersions+" "+protocol.CapRelease030+" "+protocol.CapRelease040)
		if claims := c.server.Raft.Claims(); len(claims) > 0 && protocol.Declares(args, protocol.CapMachines) {
			fields = append(fields, protocol.ClaimsField, protocol.FormatClaims(claims))
		}
	}
	c.out = resp.AppendArray(c.out, 2+len(fields))
	c.out = resp.AppendInt(resp.AppendBulkString(c.out, "version"), protocol.Version)
	for _, f := range fields {
		c.out = resp.AppendBulkString(c.out, f)
	}
}

// watch streams a group's topology until the client disconnects. The connection accepts no further
// commands.
func (c *conn) watch(name string, description []string) {
	s := c.server
	if !s.Machine.HasGroup(name) && !s.configured(name) {
		c.fail("ERR No such master with that name")
		return
	}
	p, err := c.describeWatcher(description)
	if err != nil {
		c.fail(err.Error())
		return
	}
	c.closing = true
	if !c.flush() {
		return
	}
	from := &watcher{group: name, user: c.user, missed: make(chan uint64, 1), Proxy: c.asBearer(p, s.Machine.State().Groups[name])}
	var said struct{ Settings json.RawMessage } // a token's proxy may write nothing into the history
	if len(description) == 3 && from.Token == "" && json.Unmarshal([]byte(description[2]), &said) == nil {
		s.History.Outlined(name, conf.Proxy, from.ID, from.Addr, string(said.Settings))
	}
	s.watchers.set(name, from, true)
	defer s.watchers.set(name, from, false)
	gone := make(chan struct{})
	c.feeding.Add(1)
	go func() { defer c.feeding.Done(); defer close(gone); s.watchers.running.follow(from, c.nc) }()
	defer c.feeding.Wait()
	defer c.nc.Close()
	w := s.Machine.Watch(name)
	again := pace.NewTimer(watchInterval)
	defer again.Stop()
	for missed := uint64(0); ; {
		t, changed := w.Next()
		if t != nil {
			told := *t
			if !c.knowsProgress {
				told.GroupID = ""
			}
			if !c.knowsCursors {
				told.LosslessFrom, told.Planned = 0, false
			}
			told.Missed, missed = missed > 0 && missed == t.Epoch, 0
			told.Leaderless = s.Local.WhyLeaderless()
			told.OtherProxies = len(description) == 3 && s.knowsOtherProxy(from)
			told.Sentinels = s.Machine.State().SentinelAddrs()
			if c.knowsRedirects {
				told.Redirects = s.Machine.State().Groups[name].Redirects()
			}
			if !c.send(resp.AppendBulk(nil, told.Marshal())) {
				return
			}
		}
		select {
		case <-changed:
		case missed = <-from.missed:
		case <-again.C:
			again.Next()
			s.watchers.set(name, from, t == nil || from.tick(c.tcp))
		case <-gone:
			return
		case <-s.Stopped:
			return
		}
		if !s.Machine.HasGroup(name) && !s.configured(name) {
			return // the group was removed; the client gets an error when it reconnects
		}
	}
}

// records replies with a part of the history as JSON.
func (c *conn) records(all any) {
	b, err := json.Marshal(all)
	if err != nil { // no field of a record can fail to marshal
		panic(err)
	}
	c.out = resp.AppendBulk(c.out, b)
}

func (s *Server) configured(name string) bool {
	if s.Machine.State().Removed[name] {
		return false
	}
	for _, m := range s.cfg.Monitors {
		if m.Name == name {
			return true
		}
	}
	return false
}

// Report is a follower's view of the monitored nodes, which it sends to the leader in HOLDFAST REPORT.
type Report struct {
	ID       string                    `json:"id"`
	Addr     string                    `json:"addr"`
	RunID    string                    `json:"run_id"`
	Tilt     bool                      `json:"tilt"`
	Verdicts map[string]health.Verdict `json:"verdicts"` // whether the sender considers the master down, by group name
	Reached  map[string][]string       `json:"reached"`  // sorted addresses of the nodes that the sender can reach, by group
	Level    int                       `json:"level"`    // newest raft log format that the sender supports; 0 for earlier releases

	Version string                   `json:"version,omitempty"` // the sender's version of Holdfast; empty up to 0.2.0
	Proxies map[string]roster.Report `json:"proxies,omitempty"` // by group

	Deaf   bool              `json:"deaf,omitempty"`   // the sender has heard no majority since it gave up the leadership for that reason
	Served map[string]uint64 `json:"served,omitempty"` // by group, the generation of the floating address whose holder the sender hears serve

	Floating int `json:"floating,omitempty"` // how many proxies with a floating address report to the sender

	Trips map[string]time.Duration `json:"trips,omitempty"` // the usual round trip to each sentinel that answers the sender, by ID
}

// report handles HOLDFAST REPORT, with which a follower sends its view of the nodes to the raft
// leader. The reply lists the ID of each raft member and the milliseconds since the leader's last
// contact with it, and then the lists of proxies if the report has such.
func (c *conn) report(b []byte) {
	var r Report
	if err := json.Unmarshal(b, &r); err != nil || r.ID == "" {
		c.fail("ERR invalid sentinel report")
		return
	}
	members, proxies, err := c.server.Leader.Report(r)
	if err != nil {
		c.fail(notLeader)
		return
	}
	if r.Level < group.LevelMembers {
		c.ok() // sentinels of earlier releases expect a plain OK, without the list of members
		return
	}
	var contacts []string
	for _, m := range members {
		if !m.LastContact.IsZero() {
			contacts = append(contacts, m.ID, strconv.FormatInt(time.Since(m.LastContact).Milliseconds(), 10))
		}
	}
	if len(proxies) > 0 {
		text, _ := json.Marshal(proxies) // no field can fail to marshal
		contacts = append(contacts, string(text))
	}
	c.bulks(contacts)
}

// ParseCopies returns the lists of proxies that follow the pairs in the reply to HOLDFAST REPORT, by group.
func ParseCopies(reply resp.Value) (copies map[string]roster.List) {
	if n := len(reply.Elems); n%2 == 0 || json.Unmarshal([]byte(reply.Elems[n-1].Text), &copies) != nil {
		return nil
	}
	return copies
}

// Replies to HOLDFAST VERDICT.
const (
	verdictUp = iota
	verdictDown
	verdictRefused
	verdictExited
)

// ParseVerdict decodes the reply to HOLDFAST VERDICT.
func ParseVerdict(reply int64) health.Verdict {
	return health.Verdict{Down: reply == verdictDown, ConnRefused: reply == verdictRefused, ProcessExited: reply == verdictExited}
}

func (c *conn) verdict(name, runID string) {
	answer := verdictUp
	switch v := c.server.Local.Verdict(name); {
	case v.RunID != runID:
	case v.Down:
		answer = verdictDown
	case v.ProcessExited:
		answer = verdictExited
	case v.ConnRefused:
		answer = verdictRefused
	}
	c.out = resp.AppendInt(c.out, int64(answer))
}
