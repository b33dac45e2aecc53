package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// council describes the sentinels, and the group's state and settings as they report them.
type council struct {
	leaderless string // why there is no leader; "" if there is one
	deaf       string // what a leader says that hears no majority, or ""
	stalled    string // what a leader says that cannot commit, or ""
	unserved   string // why clients do not seem to be served at the floating address, or ""
	voters     []voter
	refusing   int // how many voters refuse the leader's login; CKQUORUM does not name them

	state       resp.Info // the leader's line holdfast_group<N>
	holders     int
	holderAddrs []string // nil if the sentinels do not name the holders

	quorumSize int
	writeAcks  int  // as configured
	strict     bool // write-acks-policy is strict
	available  bool // promotion is available
}

// voter is a member of the sentinels' raft group that has a vote.
type voter struct {
	id       string
	zone     string   // empty if it has none, or did not answer
	hosts    []string // of its raft address, and of the addresses at which it answered
	unusable string   // why it takes no part in a failover; "" if it does
	silent   bool     // it has neither answered nor rejected the caller
	down     bool     // raft does not hear it either
	watches  bool     // it has reported whom it does not reach

	unreachedVoters, unreachedNodes []string // the IDs and addresses of those that do not answer this sentinel in time
}

func (s *Sentinel) id() string { return s.Info["holdfast_raft_id"] }

// trouble returns why the sentinel has no leader, or "".
func (s *Sentinel) trouble() string {
	if why := s.Info["holdfast_trouble"]; why != "" || s.Info["holdfast_raft_leader"] != "" {
		return why
	}
	return "no sentinel leads, so a master that fails is not replaced: start the sentinels that are down"
}

// condition returns the sentinel's name and what it reports of the given kind, or "".
func (s *Sentinel) condition(kind, group string) string {
	for _, c := range protocol.ParseConditions(s.Info) {
		if c.Kind == kind && (c.Group == "" || c.Group == group) {
			return "sentinel " + s.Addr + ": " + c.Text
		}
	}
	return ""
}

// floating returns the group's floating address. A sentinel must hear the holder, because the topology keeps
// naming one that is down, or has given up the setting.
func (g *group) floating() Floating {
	for _, s := range g.Sentinels {
		if f := s.lineOf("holdfast_floating", g.Group); f["holder"] != "" && f["holder"] == g.Topology.Floating.Holder {
			return Floating{f["address"], f["holder"]}
		}
	}
	return Floating{}
}

// lineOf returns the sentinel's numbered line of INFO about a group, or nil.
func (s *Sentinel) lineOf(prefix, group string) resp.Info {
	for _, line := range numbered(s.Info, prefix) {
		if line["name"] == group {
			return line
		}
	}
	return nil
}

func readCouncil(f Facts) (c council) {
	s := bestInformed(f.Sentinels)
	if s == nil {
		return council{leaderless: "no sentinel answers"}
	}
	c.leaderless, c.voters = s.trouble(), readVoters(s, f)
	for _, other := range f.Sentinels {
		if file := other.damagedFile(); file != "" && c.leaderless != "" { // the others take it for stopped
			c.leaderless = fmt.Sprintf("no sentinel leads, and sentinel %s cannot vote, because its %s is damaged", other.Addr, file)
		}
	}
	c.deaf, c.unserved = s.condition(protocol.KindLeaderDeaf, f.Group), s.condition(protocol.KindAddressUnserved, f.Group)
	c.stalled = s.condition(protocol.KindLeaderStalled, f.Group)
	var usable int
	if _, err := fmt.Sscanf(s.reply(ckquorumReply).Text, "%s %d usable", new(string), &usable); err == nil {
		c.refusing = max(0, c.usable(nowhere)-usable)
	}
	c.state = s.lineOf("holdfast_group", f.Group)
	c.holders = int(c.state.Int("holders"))
	if addrs, named := c.state["holder_addrs"]; named {
		c.holderAddrs = append([]string{}, strings.Fields(addrs)...)
	}
	settings := resp.Info{}
	for name, v := range s.reply(masterReply).Pairs() {
		settings[name] = v.Text
	}
	// INFO repeats these settings for users who may not run SENTINEL MASTER.
	c.quorumSize = int(cmp.Or(c.state.Int("quorum"), settings.Int("quorum")))
	c.writeAcks = int(cmp.Or(c.state.Int("write_acks_wanted"), settings.Int("write-acks"), c.state.Int("write_acks")))
	c.strict = c.state["strict"] == "1" || settings["write-acks-policy"] == "strict"
	c.available = settings["promotion"] == "available"
	return c
}

// bestInformed returns the leader, or else a sentinel that has a leader, or else any that has answered.
func bestInformed(all []Sentinel) (best *Sentinel) {
	rank := func(s *Sentinel) int {
		switch {
		case s == nil || s.Err != nil || s.id() == "":
			return 0
		case s.trouble() != "":
			return 1
		case s.id() != s.Info["holdfast_raft_leader"]:
			return 2
		}
		return 3
	}
	for i := range all {
		if rank(&all[i]) > rank(best) {
			best = &all[i]
		}
	}
	return best
}

// readVoters takes the voters from the list of the sentinel from. Without a list, it takes those that answered.
func readVoters(from *Sentinel, f Facts) (all []voter) {
	list := from.reply(membersReply).Elems
	for _, e := range list {
		if m := e.Pairs(); m["role"].Text != "joining" {
			all = append(all, newVoter(m["id"].Text, f, m["heard"].Text == "yes", hostOf(m["address"].Text)))
		}
	}
	if len(list) > 0 {
		return all
	}
	for _, s := range f.Sentinels {
		if s.id() != "" && !slices.ContainsFunc(all, func(v voter) bool { return v.id == s.id() }) {
			all = append(all, newVoter(s.id(), f, true))
		}
	}
	for known := int(from.lineOf("master", f.Group).Int("sentinels")); len(all) < known; {
		all = append(all, voter{unusable: "does not answer"})
	}
	return all
}

func newVoter(id string, f Facts, heard bool, hosts ...string) voter {
	v := voter{id: id, hosts: hosts, unusable: "does not answer", silent: true}
	for _, s := range f.Sentinels {
		if s.id() == id {
			v.hosts, v.unusable = append(v.hosts, hostOf(s.Addr)), s.unusable(f.Group, heard, isBehind(id, f.Sentinels))
			v.zone, v.silent = s.Info["availability_zone"], false
			v.unreachedVoters = strings.Fields(s.Info["holdfast_unreached_sentinels"])
			v.unreachedNodes = strings.Fields(s.lineOf("holdfast_group", f.Group)["unreached"])
			_, v.watches = s.lineOf("holdfast_group", f.Group)["unreached"]
		}
		v.silent = v.silent && !(IsRejection(s.Err) && slices.Contains(hosts, hostOf(s.Addr)))
	}
	v.down = v.silent && !heard
	return v
}

// unusable returns why a sentinel that has answered takes no part in a failover, or "".
func (s *Sentinel) unusable(group string, heard, behind bool) string {
	switch {
	case s.condition(protocol.KindRaftDiskFailed, group) != "":
		return "cannot write its log"
	case s.condition(protocol.KindRaftDiskFull, group) != "":
		return "has a full disk"
	case !heard || s.trouble() != "":
		return "has no contact with a leader"
	case behind || s.lineOf("holdfast_group", group) == nil:
		return "has not caught up with the log"
	}
	return ""
}

// usable returns how many voters could take part in a failover after the loss of a machine.
func (c *council) usable(lost machine) int { return max(0, len(c.survivors(lost))-c.refusing) }

func (c *council) majority() int { return len(c.voters)/2 + 1 }

// needed returns how many sentinels a failover needs.
func (c *council) needed() int { return max(c.majority(), c.quorumSize) }

// absentees returns a message suffix that names the voters that are not usable.
func (c *council) absentees() (text string) {
	for _, v := range c.voters {
		if v.unusable != "" {
			text += "; the sentinel " + cmp.Or(v.id, "of unknown id") + " " + v.unusable
		}
	}
	if c.refusing > 0 {
		text += "; the leader cannot log in to " + count(c.refusing, "sentinel")
	}
	return text
}

func (c *council) quorum() Verdict {
	switch usable := c.usable(nowhere); {
	case c.leaderless != "" || c.deaf != "" || c.stalled != "":
		return No.because("%s", cmp.Or(c.leaderless, c.deaf, c.stalled))
	case usable < c.needed():
		return No.because("%d of %d sentinels can vote, and a failover needs %d%s", usable, len(c.voters), c.needed(), c.absentees())
	default:
		return Yes.because("%d of %s can vote, and a failover needs %d", usable, count(len(c.voters), "sentinel"), c.needed())
	}
}
