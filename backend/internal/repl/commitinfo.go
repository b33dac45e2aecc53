package repl

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
)

// CommitRecord is a metadata record in the replication stream. It states either which replicas must
// acknowledge writes, or up to which offset enough of them have done so.
type CommitRecord struct {
	From, End uint64 // stream offsets of the start and the end of the record
	// Confirmed is the offset up to which the master reports that enough replicas have acknowledged
	// the stream. It is 0 in the other kinds of record.
	Confirmed uint64
	// Barrier is true for the record that begins an epoch. No later write counts as confirmed by replicas until that
	// master announces which replicas must acknowledge its writes.
	Barrier bool
	// Pairs lists the quorums that must all acknowledge the stream from here on. It is empty if no acknowledgement is
	// needed. The field applies only if Confirmed and Barrier are unset.
	Pairs []Holders
}

// CommitInfo is the confirmation state recorded in the replication stream: which quorums must
// acknowledge writes, and up to which offset they have. A quorum (a "pair" in identifiers) is a set of
// replicas and a number N; it has confirmed a write once N of those replicas have acknowledged it. A
// replica uses CommitInfo to decide which writes it may show to clients. Except for the node's own
// identity and role, the state depends only on the stream, and is saved in snapshots. The rules:
//
//  1. A quorum is a set of replicas, N of which must have a write to confirm it. If N is 1 and this
//     node is a member, that quorum has confirmed every write that the node has. This is safe
//     because every member is taken into account when the next master is chosen. Without
//     sentinels, any replica counts as a member.
//  2. Only the master knows which offset any other quorum has confirmed, and it announces that offset
//     in the stream. N replicas then have those writes, so they stay confirmed under any later master.
//  3. Clients may see the writes that all quorums have confirmed. Those writes stay visible after a
//     record announces different quorums: the master begins a quorum change only when that record is in
//     the stream, and completes it only when the new quorum has everything before the record.
//  4. After the record that announces a new master, no further offset counts as confirmed until the
//     sentinels have agreed on that master's quorum.
//  5. A master is not a replica, and neither is a former master that no other master has accepted yet.
//     Such a node does not count itself as a member of any quorum.
//
// The zero CommitInfo describes a replication stream whose writes need no acknowledgement. Callers of
// its methods must hold the engine lock, which guards the node's data.
type CommitInfo struct {
	incarnation string // this node's; quorums list their members by it
	follows     bool   // a master has accepted this node as its replica; only then does it count in a quorum
	pairs       []Holders
	barrier     bool
	confirmed   uint64
	visible     uint64 // offset up to which clients could read when the write quorum last changed; that data stays readable

	// The master writes reports into the replication stream that say how far the replicas have
	// acknowledged it. The field content is the offset at which the latest unbroken series of reports
	// starts, and the field last is the offset at which it ends. Reports need no acknowledgement
	// themselves, so once the start of the series is confirmed, its end counts as confirmed too.
	content, last uint64
}

// Readable returns the stream offset up to which a replica may show its data to clients. The parameter
// "own" is the offset up to which this replica counts as having stored the stream: the offset that is
// on its disk or, if holding the data in memory is enough, the constant Everything.
func (t *CommitInfo) Readable(own uint64) uint64 {
	allowed := uint64(Everything)
	if t.barrier {
		allowed = 0
	}
	for i := range t.pairs {
		allowed = min(allowed, t.confirmedBy(&t.pairs[i], own))
	}
	return max(allowed, t.confirmed, t.visible)
}

// Answerable returns the offset up to which a master that had stored the stream could have replied without hearing from
// another replica.
func (t *CommitInfo) Answerable() uint64 {
	stored := *t
	stored.pairs = slices.DeleteFunc(slices.Clone(t.pairs), isMasterDisk)
	return stored.Readable(0)
}

func (t *CommitInfo) confirmedBy(h *Holders, own uint64) uint64 {
	switch {
	case h.N == 0:
		return Everything
	case h.N == 1 && t.follows && h.has(t.incarnation):
		return own
	}
	return 0
}

// IsHolder reports whether this replica is a member of the quorum that the sentinels have committed, and
// of the one that is about to replace it, if any.
func (t *CommitInfo) IsHolder() bool {
	excludes := func(h Holders) bool { return !h.has(t.incarnation) && !isMasterDisk(h) }
	return t.follows && !t.barrier && len(t.pairs) > 0 && !slices.ContainsFunc(t.pairs, excludes)
}

// InAnyQuorum reports whether this replica is a member of the committed quorum, or of the one that is about to
// replace it.
func (t *CommitInfo) InAnyQuorum() bool {
	return t.follows && !t.barrier && slices.ContainsFunc(t.pairs, func(h Holders) bool { return h.has(t.incarnation) })
}

// Needed reports whether writes in the stream currently require confirmation by replicas.
func (t *CommitInfo) Needed() bool { return t.barrier || len(t.pairs) > 0 }

// Confirmed returns the offset up to which a master has last reported the stream as confirmed.
func (t *CommitInfo) Confirmed() uint64 { return t.confirmed }

// Matches reports whether the write quorums last announced in the replication stream equal the given
// quorums. A write quorum is a set of replicas, N of which must acknowledge each write.
func (t *CommitInfo) Matches(pairs []Holders) bool {
	return !t.barrier && slices.EqualFunc(t.pairs, pairs, func(a, b Holders) bool {
		return a.N == b.N && slices.Equal(a.Members, b.Members)
	})
}

// apply updates t for the record s, which was added to the replication stream. The parameter own is
// the offset up to which this node has stored the stream (see Readable).
func (t *CommitInfo) apply(s CommitRecord, own uint64) {
	if s.Confirmed > 0 {
		t.content, t.last = t.contentAt(s.From), s.End
		if t.confirmed = max(t.confirmed, s.Confirmed); t.confirmed >= t.content {
			t.confirmed = max(t.confirmed, t.last)
		}
		return
	}
	t.visible = max(t.visible, min(s.From, t.Readable(own)))
	t.pairs, t.barrier = s.Pairs, s.Barrier
}

// contentAt takes the end offset of the stream, and returns the offset before any trailing records
// that only report a confirmed offset.
func (t *CommitInfo) contentAt(end uint64) uint64 {
	if end == t.last {
		return t.content
	}
	return end
}

// String encodes the state for a snapshot.
func (t *CommitInfo) String() string {
	b := strconv.AppendUint(nil, t.confirmed, 10)
	if t.barrier {
		return string(append(b, ":barrier"...))
	}
	return string(appendPairs(b, t.pairs))
}

// CommitInfoPrefix begins the record that has the result of String in a base file without a preamble.
const CommitInfoPrefix = "hf:told:"

// MasterDisk is an extra write quorum that contains only the master. A master announces it if a failover may rely on
// the master's disk, instead of a replica, to recover acknowledged writes. Replicas must then hide a write from clients
// until the master has synced it to disk. MasterDisk has this effect because no replica belongs to it, so every replica
// waits for the master to report the write as confirmed.
var MasterDisk = Holders{N: 1, Members: []string{"master"}}

func isMasterDisk(h Holders) bool { return slices.Equal(h.Members, MasterDisk.Members) }

// GroupString encodes t like String, but includes only the acknowledgement requirements that the
// sentinels have agreed on. It omits MasterDisk, the master's own requirement that writes be on its
// disk.
func (t *CommitInfo) GroupString() string {
	return strings.TrimSuffix(t.String(), string(appendPairs(nil, []Holders{MasterDisk})))
}

// restore sets the state from text produced by String. If the text is empty, writes need no
// confirmation. If it is malformed, writes count as unconfirmed until a later record says otherwise.
func (t *CommitInfo) restore(text string) {
	*t = CommitInfo{incarnation: t.incarnation, follows: t.follows}
	if text == "" {
		return
	}
	number, rest, _ := strings.Cut(text, ":")
	confirmed, err := strconv.ParseUint(number, 10, 64)
	pairs, ok := parsePairs([]byte(rest))
	t.confirmed, t.pairs, t.barrier = confirmed, pairs, err != nil || !ok
}

// anybody is the wildcard in Holders.Members that matches any replica. It is used when no sentinels
// manage the master.
const anybody = "*"

// has reports whether the node with this incarnation is a member of the quorum.
func (h *Holders) has(incarnation string) bool {
	return slices.Contains(h.Members, incarnation) || len(h.Members) == 1 && h.Members[0] == anybody
}

// appendPairs encodes each quorum as ":<N>:<member>,<member>,…" and appends it to b.
func appendPairs(b []byte, pairs []Holders) []byte {
	for _, h := range pairs {
		b = append(strconv.AppendInt(append(b, ':'), int64(h.N), 10), ':')
		b = append(b, strings.Join(h.Members, ",")...)
	}
	return b
}

func parsePairs(b []byte) (pairs []Holders, ok bool) {
	for len(b) > 0 {
		number, rest, found := bytes.Cut(b, []byte(":"))
		members, rest, _ := bytes.Cut(rest, []byte(":"))
		b = rest
		n, err := strconv.Atoi(string(number))
		if err != nil || n < 0 || !found {
			return nil, false
		}
		h := Holders{N: n}
		if len(members) > 0 {
			h.Members = strings.Split(string(members), ",")
		}
		pairs = append(pairs, h)
	}
	return pairs, true
}
