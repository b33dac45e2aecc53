package repl

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
)

// CommitRecord is one record of a stream about confirmations of that stream.
type CommitRecord struct {
	From, End uint64 // offsets of the record
	// Confirmed is the offset up to which the master has reported the stream as confirmed; 0 if the
	// record says something else.
	Confirmed uint64
	// Barrier is true at the beginning of an epoch. The master announces its holders later.
	Barrier bool
	// Pairs are the pairs (H, N) that have to confirm the stream from here on; none if nothing has
	// to be confirmed. They count if Confirmed and Barrier do not.
	Pairs []Holders
}

// CommitInfo is what the stream itself says about its confirmation: who has to confirm it, and how
// far it is confirmed. A node that follows a master knows from it what it may show to clients. It
// depends only on the stream, like the data epoch, and travels in snapshots, except for the node's
// own part. The rules:
//
//  1. If the node is a member of a pair whose N is 1, that pair has confirmed everything that the
//     node has: if the master fails, each member has a part in choosing the next one. Without a
//     group the same is true for any replica.
//  2. Only the master knows what the other pairs have confirmed, and writes it into the stream.
//     Then N nodes know it, and it stays true whoever leads later.
//  3. Clients may see what all pairs have confirmed. They may still see it after a record that
//     announces other pairs: the master begins no change before that record is in the stream, and
//     completes it only when the new pair has everything before the record.
//  4. After an epoch record, only those offsets count as confirmed that did before, until the
//     holders of the new master are agreed on.
//  5. A node that leads, or has led and was not accepted by a master since, is nobody's replica. It
//     is no member of a pair and counts for nothing.
//
// The zero value belongs to a stream that nobody has to confirm. The engine lock guards all
// methods.
type CommitInfo struct {
	incarnation string // of this node
	follows     bool   // rule 5
	pairs       []Holders
	barrier     bool
	confirmed   uint64
	visible     uint64 // rule 3

	// Records that report confirmations need no confirmation of their own. When everything
	// before a run of them is confirmed, up to content, so is the end of that run, last.
	content, last uint64
}

// Readable returns the offset up to which a node may show its data. own is the offset up to which
// the node's data counts as held by it: all of it, or what is on disk.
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

func (t *CommitInfo) confirmedBy(h *Holders, own uint64) uint64 {
	switch {
	case h.N == 0:
		return Everything
	case h.N == 1 && t.follows && h.has(t.incarnation):
		return own
	}
	return 0
}

// Needed reports whether anything has to be confirmed.
func (t *CommitInfo) Needed() bool { return t.barrier || len(t.pairs) > 0 }

// Confirmed returns the offset up to which a master has last reported the stream as confirmed.
func (t *CommitInfo) Confirmed() uint64 { return t.confirmed }

// Matches reports whether exactly these pairs have to confirm the stream.
func (t *CommitInfo) Matches(pairs []Holders) bool {
	return !t.barrier && slices.EqualFunc(t.pairs, pairs, func(a, b Holders) bool {
		return a.N == b.N && slices.Equal(a.Members, b.Members)
	})
}

// apply takes a record that the stream has got. own is as in Readable.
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

// contentAt returns where a stream that ends at end would end without its last records about
// confirmations.
func (t *CommitInfo) contentAt(end uint64) uint64 {
	if end == t.last {
		return t.content
	}
	return end
}

// String returns the form in which the information travels in snapshots.
func (t *CommitInfo) String() string {
	b := strconv.AppendUint(nil, t.confirmed, 10)
	if t.barrier {
		return string(append(b, ":barrier"...))
	}
	return string(appendPairs(b, t.pairs))
}

// MasterDisk is announced after the group's pairs by a master whose disk counts after a crash. The next
// choice may then do without a holder, so that holder must not show a write that the master has sent
// but not synced. No replica is a member of this pair, so each waits for the master's report.
var MasterDisk = Holders{N: 1, Members: []string{"master"}}

// GroupString is String with only the pairs that the group has agreed on.
func (t *CommitInfo) GroupString() string {
	return strings.TrimSuffix(t.String(), string(appendPairs(nil, []Holders{MasterDisk})))
}

// restore reads what String has written. After any other text nothing counts as confirmed; after an
// empty one nothing has to be.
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

// anybody stands for the members of a pair if there is no group.
const anybody = "*"

// has reports whether a node is a member of a pair.
func (h *Holders) has(incarnation string) bool {
	return slices.Contains(h.Members, incarnation) || len(h.Members) == 1 && h.Members[0] == anybody
}

// appendPairs appends :N:member,member… of each pair.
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
