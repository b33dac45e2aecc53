package consensus

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/backend/protocol"
)

// Identity identifies a sentinel's raft log. Raft compares only terms and indexes, so it would follow the
// leader of any cluster that reaches its port and mix the two logs. Sentinels therefore compare identities
// on each connection:
//
//  1. If both sentinels have Foundings, they must have one in common. A founding is the random ID of
//     the log entry that created a group, so it is unique to one log.
//  2. A sentinel without Foundings has an empty log. Its member list must have a member in common with
//     the peer's list. The sentinel itself does not count, because another cluster may once have used
//     its address. The exception is a joining sentinel, which may know no other member.
//  3. If neither knows a founding, they cannot be distinguished and are accepted.
type Identity struct {
	Self      Member   `json:"self"`
	Members   []Member `json:"members"`
	Joins     bool     `json:"joins,omitempty"`
	Foundings []string `json:"foundings,omitempty"`

	// Earlier releases send neither of these fields. See standing.go for their use.
	ListedAt uint64 `json:"listed_at,omitempty"` // index of the log entry with Members
	Removed  bool   `json:"removed,omitempty"`   // in a reply: the caller was removed

	// 0.5.0 sends neither of these fields. See transition for their use.
	Implies bool `json:"implies,omitempty"` // the sender knows Passwords.Implied and TLS.Implied
	Lenient bool `json:"lenient,omitempty"` // in a reply: the caller's login, or lack of one, passes only for a transition

	isNew bool // in a reply: see Greeting.New
}

// matches reports whether two sentinels belong to the same raft cluster, by the rules listed at
// Identity. Both ends of a connection get the same result.
func (a Identity) matches(b Identity) bool {
	switch {
	case len(a.Foundings) > 0 && len(b.Foundings) > 0:
		return overlap(a.Foundings, b.Foundings)
	case len(a.Foundings) > 0:
		return b.mayLearnFrom(a)
	case len(b.Foundings) > 0:
		return a.mayLearnFrom(b)
	}
	return true
}

func (a Identity) mayLearnFrom(b Identity) bool {
	return slices.ContainsFunc(b.Members, func(m Member) bool {
		if m == a.Self {
			return a.Joins
		}
		return slices.Contains(a.Members, m)
	})
}

// memberAt returns the ID that a's list has for a raft address, or "".
func (a Identity) memberAt(addr string) string {
	if i := slices.IndexFunc(a.Members, func(m Member) bool { return m.Addr == addr }); i >= 0 {
		return a.Members[i].ID
	}
	return ""
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(id string) bool { return slices.Contains(b, id) })
}

// Identity returns this member's current identity.
func (n *Node) Identity() Identity {
	return Identity{
		Self: n.Self(), Members: append(n.Members(), n.Joining()...), Joins: n.cfg.Join,
		Foundings: n.foundings.list(), ListedAt: n.listedAt.of(n.store), Implies: true,
	}
}

// Admit returns an error if the sentinel at addr belongs to a different raft cluster. It logs the
// error unless it has already done so.
func (n *Node) Admit(addr string, peer Identity) (err error) {
	own := n.Identity()
	switch {
	case own.matches(peer):
	case slices.Contains(own.Members, peer.Self) && slices.Contains(peer.Members, own.Self):
		err = fmt.Errorf("sentinel %s at %s has a raft log from a different bootstrap than %s and is refused: "+
			"stop the one with the outdated log, move raft.db and snapshots out of its dir, and start it again", peer.Self.ID, addr, own.Self.ID)
	case own.claimBy(peer) == protocol.OtherLog:
		err = fmt.Errorf("the sentinel at %s belongs to another group (members %s), which lists this one, and is refused: "+
			"stop that group's machines if they are outdated, or else remove %s from that group", addr, formatMembers(peer.Members), own.Self.ID)
	default:
		err = fmt.Errorf("the sentinel at %s belongs to another group (members %s) and is refused: "+
			"if this persists, correct the addresses or DNS records of the sentinels", addr, formatMembers(peer.Members))
	}
	if n.strangers.Note(addr, err, time.Now()) {
		n.log.Warn("Refused a sentinel that belongs to a different raft cluster", "error", err.Error())
	}
	return err
}

// CheckPeer returns an error if addr, the address of the sentinel with the ID want, has led to the one with the ID
// got. An empty ID is unknown, and passes. Raft counts replies by address: with an outdated DNS answer it would
// count one sentinel as two members, and commit entries without a majority.
func (n *Node) CheckPeer(addr, want, got string) (err error) {
	if want != "" && got != "" && got != want {
		err = fmt.Errorf("%s, the address of sentinel %s, leads to sentinel %s and is not used: if this persists, correct the address, its DNS record or raft.id", addr, want, got)
	}
	if n.strangers.Note(want+" at "+addr, err, time.Now()) {
		n.log.Warn("Refused a sentinel that answers at the address of another", "error", err.Error())
	}
	return err
}

// ReportStrangers adds to cs the sentinels that were recently refused because they belong to a
// different raft cluster or answer at another's address, and those that have a later version of this one's log.
func (n *Node) ReportStrangers(cs *protocol.Conditions) {
	n.strangers.Report(cs, time.Now())
	for _, c := range n.Claims() {
		if c.Kind == protocol.LaterLog {
			cs.Problemf("rolled-back", "%s", rolledBackText(c.Addr))
		}
	}
}

// foundings wraps a Machine and records the random IDs by which sentinels recognize that they share a
// raft log. Creating a monitored group adds one ID. The IDs are also stored in raft.db, because a
// restarted sentinel needs them to accept a leader before it can apply any entries. The IDs of removed
// groups are kept, because a sentinel that was down for a while may know no others.
type foundings struct {
	Machine
	current func() []string // returns the log IDs in the current state (Config.Foundings)
	store   raft.StableStore
	log     *slog.Logger
	known   atomic.Pointer[[]string] // all recorded log IDs, oldest first
	isKnown map[string]bool          // the recorded IDs as a set; used only by the goroutine that applies entries
}

// foundingsKey is the key in raft.db for the IDs that identify this raft log. Neither raft nor earlier
// releases use it.
var foundingsKey = []byte("HoldfastFoundings")

// maxFormer limits how many IDs of removed groups a sentinel remembers. Each monitored group adds one
// random ID, by which sentinels recognize that they share a raft log.
const maxFormer = 1024

func loadFoundings(m Machine, store raft.StableStore, cfg *Config) *foundings {
	f := &foundings{Machine: m, current: cfg.Foundings, store: store, log: cfg.Logger}
	stored, _ := store.Get(foundingsKey) // if the key is missing, the IDs that identify this raft log are collected again as its entries are applied
	f.set(strings.Fields(string(stored)))
	return f
}

func (f *foundings) list() []string { return *f.known.Load() }

func (f *foundings) set(ids []string) {
	f.known.Store(&ids)
	f.isKnown = make(map[string]bool, len(ids))
	for _, id := range ids {
		f.isKnown[id] = true
	}
}

func (f *foundings) Apply(entry []byte, replay bool) error {
	defer f.learn()
	return f.Machine.Apply(entry, replay)
}

func (f *foundings) Restore(snapshot []byte) error {
	defer f.learn()
	return f.Machine.Restore(snapshot)
}

func (f *foundings) learn() {
	if f.current == nil {
		return
	}
	current := f.current()
	if !slices.ContainsFunc(current, func(id string) bool { return !f.isKnown[id] }) {
		return
	}
	former := slices.DeleteFunc(slices.Clone(f.list()), func(id string) bool { return slices.Contains(current, id) })
	f.set(append(former[max(0, len(former)-maxFormer):], current...))
	if err := f.store.Set(foundingsKey, []byte(strings.Join(f.list(), " "))); err != nil {
		f.log.Warn("Cannot store the log generation in raft.db (the IDs that identify this raft log); it will be recovered from the log at the next start", "error", err.Error())
	}
}
