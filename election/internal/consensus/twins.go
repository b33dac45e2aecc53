package consensus

import (
	"bytes"
	"slices"

	"github.com/hashicorp/raft"
)

// Raft takes two entries with the same index and term for equal. But a member whose dir was lost or restored has
// forgotten its vote, so a term can get a second leader, and an entry a twin with other content. A follower that kept
// a twin would differ from its leader for ever. These rules make raft treat twins like any conflict:
//
//  1. An entry's stamp is the time at which its leader appended it, which every release stores and passes on.
//  2. A leader sends the stamp of the entry before those of the request (withStamp).
//  3. A follower refuses the request if it has a twin of that entry. The leader then goes back by one entry.
//  4. Otherwise the follower replaces its log from the first twin on, unless guardedLog finds that entry applied.

const (
	stampPrefix = "stamp " // no address begins so
	twinBit     = 1 << 63  // makes raft see a term that no entry has; it is never stored or sent
)

// stampOf returns nil for the entry of a bootstrap, which each member writes itself.
func stampOf(e *raft.Log) []byte {
	if e.AppendedAt.IsZero() {
		return nil
	}
	return append([]byte(stampPrefix), bigEndian(uint64(e.AppendedAt.UnixNano()))...)
}

// stampAt returns nil if the log has no such entry.
func stampAt(log raft.LogStore, index, term uint64) []byte {
	var e raft.Log
	if log.GetLog(index, &e) != nil || e.Term != term {
		return nil
	}
	return stampOf(&e)
}

// withStamp returns a copy of a leader's request. The stamp travels in the obsolete field Leader, which raft ignores
// because the header has the leader's address.
func withStamp(log raft.LogStore, req raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	//lint:ignore SA1019 see above
	req.Leader = stampAt(log, req.PrevLogEntry, req.PrevLogTerm)
	return &req
}

// exposeTwins returns a copy of a request in which the first entry that has a twin in the log differs by its term.
func exposeTwins(log raft.LogStore, req raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	hasTwin := func(index, term uint64, stamp []byte) bool {
		own := stampAt(log, index, term)
		return own != nil && bytes.HasPrefix(stamp, []byte(stampPrefix)) && !bytes.Equal(own, stamp)
	}
	//lint:ignore SA1019 see withStamp
	if hasTwin(req.PrevLogEntry, req.PrevLogTerm, req.Leader) {
		req.PrevLogTerm |= twinBit
	} else if i := slices.IndexFunc(req.Entries, func(e *raft.Log) bool { return hasTwin(e.Index, e.Term, stampOf(e)) }); i >= 0 {
		exposed := *req.Entries[i]
		exposed.Term |= twinBit
		req.Entries = slices.Clone(req.Entries)
		req.Entries[i] = &exposed
	}
	return &req
}

// StoreLogs gives an exposed entry its term back. Raft has deleted the twin by now, and reads the term again afterward.
func (l guardedLog) StoreLogs(entries []*raft.Log) error {
	for _, e := range entries {
		if e.Term&twinBit != 0 { // other entries may be shared
			e.Term &^= twinBit
		}
	}
	return l.store.StoreLogs(entries)
}
