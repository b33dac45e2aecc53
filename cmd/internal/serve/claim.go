package serve

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/view"
)

// claim describes a group that lists this machine as a member, but is unknown to this machine's sentinel.
// The claimant has accepted this machine's password.
type claim struct {
	answer                      // of the claiming machine
	kind     protocol.ClaimKind // how its raft log relates to this machine's
	sameName bool
	stuck    bool          // the claimant has had no leader for longer than an election takes
	silence  time.Duration // since the group last heard from this machine; negative if it has not since its sentinel started
}

// standing is what the answer to a claim depends on at this machine.
type standing struct {
	self    string
	memory  memory
	held    bool          // the directory is an unconfirmed copy, so the node has not run
	unborn  bool          // the sentinel has never chosen a master
	emptied bool          // the machine bootstrapped alone without a trace of an earlier group
	age     time.Duration // since that bootstrap
}

// verdict is a machine's answer to a claim.
type verdict int

const (
	carryOn       verdict = iota // the sentinel reports the claim
	rejoinAsItIs                 // move the sentinel's files aside, and enter the claiming group
	rejoinAfresh                 // the same, with the node's files too
	stopAsClaimed                // stop until the operator decides
)

// judge answers a claim:
//
//  1. A group with a later version of this machine's own raft log is its real group. The node may have
//     acknowledged writes under the old version, unless it was held, so its files must stay out of the group.
//  2. Any other claim counts only if the group has the same name, and has a leader or has long lacked one.
//     A leader would soon correct a member's outdated list.
//  3. A machine that has chosen no master since its bootstrap loses nothing by returning to its group.
//  4. An emptied machine stops for a group that last heard from it before its bootstrap. Both may have
//     acknowledged writes, and only the operator knows which count.
//  5. Otherwise the claimant is the outdated one, like machines that return after they were given up.
func (s standing) judge(c claim) verdict {
	rolledBack := c.kind == protocol.LaterLog || c.kind == protocol.SameLog && c.leads
	switch {
	case !slices.Contains(c.machines, s.self):
		return carryOn
	case rolledBack && s.held:
		return rejoinAsItIs
	case rolledBack:
		return rejoinAfresh
	case c.kind != protocol.OtherLog || !c.sameName || !c.led && !c.stuck:
		return carryOn
	case s.unborn && s.emptied:
		return rejoinAfresh // the sentinel may choose the node before both have stopped
	case s.unborn && s.memory.owns(c.answer, s.self):
		return rejoinAsItIs
	case s.emptied && (c.silence < 0 || c.silence > s.age):
		return stopAsClaimed
	}
	return carryOn
}

// How often a machine asks its sentinel for claims. Only a single member can acknowledge writes without the
// claiming group's knowledge from its start on.
const (
	claimsEveryAlone = 250 * time.Millisecond
	claimsEvery      = 2 * time.Second
)

// watchClaims calls end with the result of checkClaims, as soon as there is one.
func (m *machine) watchClaims(ctx context.Context, end func(error)) {
	for {
		every := claimsEvery
		if m.plan.isOnlyMember() {
			every = claimsEveryAlone
		}
		if !poll.Sleep(ctx, every) {
			return
		}
		if err := m.checkClaims(ctx); err != nil {
			end(err)
			return
		}
	}
}

// checkClaims returns a *rejoining or a claimedError if a claim ends this run of the machine.
func (m *machine) checkClaims(ctx context.Context) error {
	ctx = m.loggedIn(ctx)
	claims := m.plan.askClaims(ctx)
	if len(claims) == 0 {
		return nil
	}
	p := m.plan
	t, err := view.AskTopology(ctx, []string{p.addr(p.self, sentinelPort)}, p.group)
	s := standing{self: p.self, memory: recall(p.dir), held: m.held.Load(), unborn: err == nil && t.Epoch == 0}
	if emptied := m.origin.Load().Emptied; !emptied.IsZero() {
		s.emptied, s.age = true, time.Since(emptied)
	}
	for _, c := range claims {
		switch v := s.judge(c); v {
		case rejoinAsItIs, rejoinAfresh:
			return &rejoining{machines: c.machines, keepNode: v == rejoinAsItIs}
		case stopAsClaimed:
			return claimedError{dir: p.dir, self: p.self, by: c.host}
		}
	}
	return nil
}

// askClaims asks this machine's sentinel who claims it, and those sentinels about their groups.
func (p plan) askClaims(ctx context.Context) []claim {
	hello := askSentinel(ctx, p.addr(p.self, sentinelPort), protocol.DeclareArgs()...)
	kinds := map[string]protocol.ClaimKind{}
	var hosts []string
	for _, c := range protocol.ParseClaims(hello.Pairs()[protocol.ClaimsField].Text) {
		if host := hostOf(c.Addr); c.Addr == p.addr(host, raftPort) {
			hosts, kinds[host] = append(hosts, host), c.Kind
		}
	}
	return view.All(hosts, func(host string) claim { return p.askClaimant(ctx, host, kinds[host]) })
}

func (p plan) askClaimant(ctx context.Context, host string, kind protocol.ClaimKind) claim {
	addr := p.addr(host, sentinelPort)
	c := claim{answer: p.ask(ctx, host), kind: kind, silence: -1}
	if !c.running || kind != protocol.OtherLog {
		return c
	}
	c.stuck = resp.ParseInfo(askSentinel(ctx, addr, "INFO", "sentinel").Text)["holdfast_trouble"] != ""
	c.sameName = slices.Contains(c.groups, p.group)
	if len(c.groups) == 0 && c.stuck { // it has had no leader since its start, so only its file has the name
		_, err := view.AskTopology(ctx, []string{addr}, p.group)
		c.sameName = err == nil || !strings.Contains(err.Error(), "No such master")
	}
	members := askSentinel(ctx, addr, "SENTINEL", "RAFT", "LIST").Elems
	if len(members) == 0 {
		return claim{}
	}
	for _, e := range members {
		if member := e.Pairs(); member["id"].Text == p.self {
			ms, _ := strconv.ParseInt(member["last-contact"].Text, 10, 64)
			c.silence = time.Duration(ms) * time.Millisecond
		}
	}
	return c
}

// ErrClaimed means that an emptied machine has stopped for its earlier group, or does not start.
var ErrClaimed = errors.New("another group lists this machine")

// claimedError is ErrClaimed with the two ways out.
type claimedError struct{ dir, self, by string }

func (e claimedError) Unwrap() error { return ErrClaimed }

func (e claimedError) Error() string {
	return fmt.Sprintf("%v: it bootstrapped alone with an empty directory, but was a member of the group of %[2]s, which has the same name and password. "+
		"Its files remain in %[3]s. To return to that group, move %[3]s aside and start this machine with --join %[2]s. "+
		"To keep this machine's own data instead, run holdfast confirm --dir %[3]s, start it again, and run holdfast remove %[4]s on %[2]s",
		ErrClaimed, e.by, e.dir, e.self)
}
