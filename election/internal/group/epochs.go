package group

import (
	"fmt"
	"slices"
	"time"

	"holdfast/backend/protocol"
)

// Belong is the raft command that recovers a group's identity after the sentinels have lost their raft log. It records
// two things that the nodes remember: the group ID, which they require in every request, and the replicas that last had
// to acknowledge writes. It applies only before these sentinels have started an epoch for the group.
type Belong struct {
	ID      string   `json:"id"`
	Holders *Holders `json:"holders,omitempty"` // the replicas that last had to acknowledge writes; set only if the raft log format is LevelFounding or newer
}

func (c *Belong) apply(t *turn) error {
	if err := t.in("belong", 0, Born); err != nil {
		return err
	}
	t.g.ID = c.ID
	if c.Holders != nil {
		t.g.Holders = *c.Holders
	}
	return nil
}

// Seal is the raft command that begins a failover by starting a new epoch. Once it is committed, the sentinels neither
// promote a node in an older epoch nor extend an older master's lease.
type Seal struct {
	From   uint64 `json:"from"` // the group's epoch when the command was proposed
	Epoch  uint64 `json:"epoch"`
	Cause  Cause  `json:"cause"`
	Prefer string `json:"prefer,omitempty"`
	Votes  int    `json:"votes,omitempty"` // if Cause is ForODown: how many sentinels found the master down
	Fewer  int    `json:"fewer,omitempty"` // if Cause is ForRetry: by how many to reduce the replica acknowledgements that the new master needs
	Stall  *Stall `json:"stall,omitempty"`

	Unserved time.Duration `json:"unserved,omitempty"` // see Group.Unserved; requires the log format LevelMachines
}

func (c *Seal) apply(t *turn) error {
	g := t.g
	if g.Epoch != c.From || c.Epoch <= c.From {
		return stale("seal", "epoch", c.From, g.Epoch)
	}
	if c.Cause == ForSwitch && g.Phase != Switching {
		return stale("seal", "phase", Switching, g.Phase)
	}
	if g.Phase == Stable {
		g.Unserved = c.Unserved
	}
	t.noteStall(c.Stall)
	odown := c.Cause == ForODown
	if odown {
		t.say(g, "+odown", fmt.Sprintf("%s #quorum %d/%d", g.master(), c.Votes, g.Settings.Quorum))
	}
	if g.Phase == Promoting && !odown {
		t.say(g, "-failover-abort-slave-timeout", g.master())
	}
	if c.Epoch > c.From+1 { // the nodes have had epochs that this log, perhaps a backup, knows nothing about
		g.LosslessFrom = c.Epoch - 1
	}
	named := g.Attempt.Named && slices.Contains([]Cause{ForSwitch, ForAbort, ForRetry, ForAsked}, c.Cause) // the others begin a failover of their own
	g.Attempt = Attempt{Cause: c.Cause, Prefer: c.Prefer, ODown: odown || g.Attempt.ODown, Fewer: c.Fewer, Named: named}
	g.Epoch, g.Next, g.Candidate, g.Reason = c.Epoch, nil, Master{}, ""
	t.enter(Sealing)
	t.say(g, "+new-epoch", fmt.Sprint(c.Epoch))
	if c.Cause != ForBirth {
		t.say(g, "+try-failover", g.master())
		t.say(g, "+elected-leader", g.master())
		t.say(g, "+failover-state-select-slave", g.master())
	}
	return nil
}

// Choose records which node process becomes the master of the new epoch. N of the replicas in Members
// must acknowledge that master's first replication record before it serves.
type Choose struct {
	Epoch   uint64   `json:"epoch"`
	Addr    string   `json:"addr"`
	RunID   string   `json:"run_id"`
	Offset  int64    `json:"offset"` // replication offset at which the epoch starts
	N       int      `json:"n"`
	Members []string `json:"members"`
	Loss    string   `json:"loss,omitempty"` // why acknowledged writes may be missing; "" when none can be
}

func (c *Choose) apply(t *turn) error {
	if err := t.in("choose", c.Epoch, Sealing); err != nil {
		return err
	}
	g := t.g
	if g.Attempt.Cause != ForBirth {
		chosen := g.instance(c.Addr)
		t.say(g, "+selected-slave", chosen)
		t.say(g, "+failover-state-send-slaveof-noone", chosen)
		t.say(g, "+failover-state-wait-promotion", chosen)
	}
	if c.Loss != "" {
		t.say(g, "+possible-loss", g.master()+" #"+c.Loss)
	}
	if c.Loss != "" || g.Opened.Epoch == 0 {
		g.LosslessFrom = c.Epoch
	} else if g.LosslessFrom == 0 {
		g.LosslessFrom = g.Master.Epoch
	}
	if g.Master.RunID != c.RunID {
		clear(g.Verdicts)
	}
	g.Master = Master{Addr: c.Addr, RunID: c.RunID, Epoch: c.Epoch}
	g.Old = append(g.Old, c.RunID)
	t.next(c.N, c.Members)
	g.Starts = append(g.Starts, Start{Epoch: c.Epoch, RunID: c.RunID, Addr: c.Addr, Offset: c.Offset})
	if len(g.Starts) > maxStarts {
		g.Starts = slices.Delete(g.Starts, 0, len(g.Starts)-maxStarts)
	}
	g.Reason = ""
	t.enter(Promoting)
	return nil
}

// maxStarts is the number of past epochs kept in Group.Starts. A node that has missed more epochs
// needs a full resync, which it would need anyway because no backlog reaches that far.
const maxStarts = 1024

// next sets Group.Next, the pending rule that n of the given replicas must acknowledge each write, and
// gives it a new version.
func (t *turn) next(n int, members []string) {
	t.g.LastVersion++
	members = slices.Clone(members)
	slices.Sort(members)
	t.g.Next = &Holders{Version: t.g.LastVersion, N: n, Members: members}
}

// adoptNext makes the pending holders the current ones.
func (g *Group) adoptNext() {
	if g.Holders, g.Next = *g.Next, nil; g.Holders.N > 0 {
		g.LastHolders = g.Holders
	}
}

// Open ends a failover. It records that enough replicas have acknowledged the chosen master's first
// replication record, so the master may serve clients.
type Open struct {
	Epoch   uint64   `json:"epoch"`
	RunID   string   `json:"run_id"`
	Holders uint64   `json:"holders"` // Version of Group.Next, the set of replicas that acknowledged the new master's first replication record
	ReplID  string   `json:"replid"`
	Synced  []string `json:"synced,omitempty"` // addresses of the replicas that have caught up with the new master
}

func (c *Open) apply(t *turn) error {
	if err := t.in("open", c.Epoch, Promoting); err != nil {
		return err
	}
	g := t.g
	if g.Master.RunID != c.RunID || g.Next == nil || g.Next.Version != c.Holders {
		return stale("open", "process and holders", fmt.Sprint(c.RunID, c.Holders), fmt.Sprint(g.Master.RunID, g.Next))
	}
	old := g.Opened
	if old.Epoch == 0 {
		old.Addr = g.Master.Addr // there was no previous master
	}
	g.adoptNext()
	g.Opened, g.Old = g.Master, []string{g.Master.RunID}
	g.LongestLease = g.Settings.Lease // earlier masters' leases have expired, so only the current duration matters
	g.Starts[len(g.Starts)-1].ReplID = c.ReplID
	g.Reason = ""
	t.enter(Stable)
	t.settleNodes(c.Synced)
	t.sayOpened(old, c.Synced)
	g.Planned = g.Attempt.Cause == ForSwitch && g.Stall == nil
	g.Attempt, g.Stall = Attempt{}, nil
	t.updateDegraded()
	return nil
}

// updateDegraded emits an event when the required acknowledgements fall below write-acks or return to it.
func (t *turn) updateDegraded() {
	g := t.g
	degraded := g.Holders.N < g.Settings.WriteAcks
	if degraded == g.Degraded {
		return
	}
	g.Degraded = degraded
	name := map[bool]string{true: "+write-acks-degraded", false: "-write-acks-degraded"}[degraded]
	t.say(g, name, fmt.Sprintf("%s #write-acks %d/%d", g.master(), g.Holders.N, g.Settings.WriteAcks))
}

// settleNodes marks the new master and the replicas in synced as up, and all other nodes as not up.
// Those are marked up later, when they replicate from the new master.
func (t *turn) settleNodes(synced []string) {
	for addr, n := range t.g.Nodes {
		n.Up = addr == t.g.Master.Addr || slices.Contains(synced, addr)
		t.g.Nodes[addr] = n
	}
}

func (t *turn) sayOpened(old Master, synced []string) {
	g := t.g
	if g.Attempt.Cause == ForBirth {
		return
	}
	from := func(addr string) string { return g.slaveOf(addr, old.Addr) }
	wasMaster := g.masterAt(old.Addr)
	t.say(g, "+promoted-slave", from(g.Master.Addr))
	t.say(g, "+failover-state-reconf-slaves", wasMaster)
	for _, addr := range synced {
		for _, step := range []string{"+slave-reconf-sent", "+slave-reconf-inprog", "+slave-reconf-done"} {
			t.say(g, step, from(addr))
		}
	}
	if g.Attempt.ODown {
		t.say(g, "-odown", wasMaster)
	}
	t.say(g, "+failover-end", wasMaster)
	if old.Addr == g.Master.Addr {
		return
	}
	t.say(g, "+switch-master", fmt.Sprintf("%s %s %s", g.Name, blank(old.Addr), blank(g.Master.Addr)))
	// The old master comes last, as with Redis (sentinelResetMasterAndChangeAddress).
	for _, addr := range g.Others() {
		if addr != old.Addr {
			t.say(g, "+slave", g.slave(addr))
		}
	}
	if _, known := g.Nodes[old.Addr]; known {
		t.say(g, "+slave", g.slave(old.Addr))
	}
}

// Switch is the command that begins a planned switchover to the replica Candidate. While the
// switchover lasts, proxies delay new writes.
type Switch struct {
	Epoch     uint64 `json:"epoch"`
	Candidate Master `json:"candidate"`
	Named     bool   `json:"named,omitempty"`    // an operator wants Candidate or else the old master; 0.4.0 ignores it
	Shutdown  bool   `json:"shutdown,omitempty"` // the master is shutting down; requires the log format LevelProgress
	Stall     *Stall `json:"stall,omitempty"`

	Unserved time.Duration `json:"unserved,omitempty"` // see Group.Unserved; requires the log format LevelMachines
}

func (c *Switch) apply(t *turn) error {
	if err := t.in("switch", c.Epoch, Stable); err != nil {
		return err
	}
	if t.g.Next != nil {
		return stale("switch", "holders version", t.g.Holders.Version, t.g.Next.Version)
	}
	t.noteStall(c.Stall)
	t.g.Candidate, t.g.Unserved, t.g.Attempt.Named = c.Candidate, c.Unserved, c.Named
	t.g.Reason = "planned switchover to " + c.Candidate.Addr
	if c.Shutdown {
		t.g.Reason += protocol.PhraseShutdown
	}
	t.enter(Switching)
	return nil
}

// Change begins to replace the acknowledgement rule for writes (Group.Holders) with a new one: N of
// the replicas in Members. Adopt completes the change, and a later Change cancels it.
type Change struct {
	Epoch   uint64   `json:"epoch"`
	RunID   string   `json:"run_id"`
	Version uint64   `json:"version"` // version of the newest acknowledgement rule (Group.LastVersion) at proposal time; the command fails if it has changed
	N       int      `json:"n"`
	Members []string `json:"members"`
}

func (c *Change) apply(t *turn) error {
	if err := t.in("change", c.Epoch, Stable); err != nil {
		return err
	}
	if t.g.Master.RunID != c.RunID || t.g.LastVersion != c.Version {
		return stale("change", "process and version", fmt.Sprint(c.RunID, c.Version), fmt.Sprint(t.g.Master.RunID, t.g.LastVersion))
	}
	if len(c.Members) < c.N {
		return fmt.Errorf("group: change to %d of %d holders is invalid: writes would need more acknowledgements than there are replicas to give them", c.N, len(c.Members))
	}
	t.next(c.N, c.Members)
	if t.g.Holders.N == 0 && c.N > 0 {
		t.g.LastHolders = Holders{Version: t.g.LastVersion}
	}
	return nil
}

// Adopt makes the pending set of acknowledging replicas (Group.Next) the current one. The leader
// proposes it once enough of those replicas have acknowledged the offset at which the master learned
// of the change.
type Adopt struct {
	Epoch   uint64 `json:"epoch"`
	RunID   string `json:"run_id"`
	Version uint64 `json:"version"`
}

func (c *Adopt) apply(t *turn) error {
	if err := t.in("adopt", c.Epoch, Stable); err != nil {
		return err
	}
	if t.g.Master.RunID != c.RunID || t.g.Next == nil || t.g.Next.Version != c.Version {
		return stale("adopt", "process and version", fmt.Sprint(c.RunID, c.Version), fmt.Sprint(t.g.Master.RunID, t.g.Next))
	}
	t.g.adoptNext()
	t.updateDegraded()
	return nil
}
