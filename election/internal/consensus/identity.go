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

// Identity tells which log a sentinel has. Raft compares only terms and indexes, so it would follow
// the leader of any log that reaches its port, and mix the entries of both. Two sentinels therefore
// compare their identities on each connection:
//
//  1. If both know foundings, they must have one in common. A founding is the random id of the entry
//     that created a group, so no other log has it.
//  2. A sentinel that knows none has an empty log. Its list of members must share a member with the
//     other's. It does not count itself, since the other group may have had its address before,
//     unless it was told to join and may know nobody else.
//  3. If neither knows a founding, there is nothing to tell them apart by.
type Identity struct {
	Self      Member   `json:"self"`
	Members   []Member `json:"members"`
	Joins     bool     `json:"joins,omitempty"`
	Foundings []string `json:"foundings,omitempty"`
}

// matches applies the rules above. Both ends of a connection get the same result.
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

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(id string) bool { return slices.Contains(b, id) })
}

// Identity returns this member's current identity.
func (n *Node) Identity() Identity {
	return Identity{Self: n.Self(), Members: append(n.Members(), n.Joining()...), Joins: n.cfg.Join, Foundings: n.foundings.list()}
}

// Admit returns an error if the sentinel at addr has another log, and logs it once.
func (n *Node) Admit(addr string, peer Identity) (err error) {
	own := n.Identity()
	switch {
	case own.matches(peer):
	case slices.Contains(own.Members, peer.Self) && slices.Contains(peer.Members, own.Self):
		err = fmt.Errorf("sentinel %s at %s has the raft log of another founding than %s and is refused: "+
			"stop the one with the outdated log, remove raft.db and snapshots from its dir, and start it again", peer.Self.ID, addr, own.Self.ID)
	default:
		err = fmt.Errorf("the sentinel at %s belongs to another group (members %s) and is refused: "+
			"if this lasts, correct the addresses or DNS records of the sentinels", addr, formatMembers(peer.Members))
	}
	if n.strangers.Note(addr, err, time.Now()) {
		n.log.Warn("Refused a sentinel", "error", err.Error())
	}
	return err
}

// ReportStrangers names the sentinels that Admit has recently refused.
func (n *Node) ReportStrangers(cs *protocol.Conditions) { n.strangers.Report(cs, time.Now()) }

// foundings is a Machine that records the foundings that its state has had. It stores them in
// raft.db, because a restarted member applies nothing until it has accepted a leader. Those of
// removed groups stay: a member that was down meanwhile may know no others.
type foundings struct {
	Machine
	current func() []string // see Config.Foundings
	store   raft.StableStore
	log     *slog.Logger
	known   atomic.Pointer[[]string] // the oldest first
	isKnown map[string]bool          // only the goroutine that applies entries uses it
}

// foundingsKey is not used by raft, or by earlier releases.
var foundingsKey = []byte("HoldfastFoundings")

// maxFormer is how many foundings of removed groups are kept.
const maxFormer = 1024

func loadFoundings(m Machine, store raft.StableStore, cfg *Config) *foundings {
	f := &foundings{Machine: m, current: cfg.Foundings, store: store, log: cfg.Logger}
	stored, _ := store.Get(foundingsKey) // without the key they are learned from the log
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
		f.log.Warn("Cannot store the founding in raft.db; the next start learns it from the log again", "error", err.Error())
	}
}
