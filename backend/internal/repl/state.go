package repl

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
)

// IDLen is the length of a replication id and of a run id: 40 hex digits.
const IDLen = 40

// NoID is how Redis prints a second replication id that does not exist.
const NoID = "0000000000000000000000000000000000000000"

// maxPosition is the highest position at which a snapshot may stand. Offsets of Redis are signed,
// so a history that began even higher would soon reach offsets that nobody can ask for.
const maxPosition = 1 << 62

// maxEpochs is how many past epochs a History remembers. No backlog reaches back further.
const maxEpochs = 64

// NewID returns a random replication id.
func NewID() string {
	var b [IDLen / 2]byte
	_, _ = rand.Read(b[:]) // never fails (crypto/rand)
	return hex.EncodeToString(b[:])
}

// History names the stream that a node's data results from, up to the node's position. It is
// immutable: a change makes a new History.
type History struct {
	ID     string
	ID2    string      // the former name of the stream; "": none
	Second uint64      // up to this position ID2 and ID name the same stream
	Epochs []EpochMark // rising in both fields, never empty; the last one is the data epoch

	aliases []alias // more former names, for a member that has missed several changes of the master
}

// alias is an id that names the same stream as History.ID up to a position.
type alias struct {
	id    string
	until uint64
}

// EpochMark says from which position on the stream belongs to an epoch: the end of the epoch
// record.
type EpochMark struct {
	Epoch uint64
	Start uint64
}

// NewHistory returns a History named id for data that stands at position pos and belongs to epoch.
// Nothing is known about its earlier epochs.
func NewHistory(id string, epoch, pos uint64) *History {
	return &History{ID: id, Epochs: []EpochMark{{Epoch: epoch, Start: pos}}}
}

// DataEpoch returns the epoch of the last epoch record.
func (h *History) DataEpoch() uint64 { return h.Epochs[len(h.Epochs)-1].Epoch }

// EpochAt returns the data epoch at pos, or false if the History does not reach back so far.
func (h *History) EpochAt(pos uint64) (uint64, bool) {
	for i := len(h.Epochs) - 1; i >= 0; i-- {
		if h.Epochs[i].Start <= pos {
			return h.Epochs[i].Epoch, true
		}
	}
	return 0, false
}

// SecondOffset returns second_repl_offset as Redis prints it: the first byte that ID2 does not
// share, or -1.
func (h *History) SecondOffset() int64 {
	if h.ID2 == "" {
		return -1
	}
	return int64(h.Second) + 1
}

// SecondID returns master_replid2 as Redis prints it.
func (h *History) SecondID() string {
	if h.ID2 == "" {
		return NoID
	}
	return h.ID2
}

// shift returns the history with the new name id from pos on. Replicas that know the old name may
// continue from any position up to pos (replication.c, shiftReplicationId).
func (h *History) shift(id string, pos uint64) *History {
	aliases := h.formerIDs()
	for i := range aliases {
		aliases[i].until = min(aliases[i].until, pos) // what follows pos may differ from what was expected
	}
	return &History{ID: id, ID2: h.ID, Second: pos, Epochs: h.Epochs, aliases: aliases}
}

// formerIDs returns a copy of the last aliases, and ID2.
func (h *History) formerIDs() []alias {
	return append(slices.Clone(h.aliases[max(0, len(h.aliases)-maxEpochs):]), alias{h.ID2, h.Second})
}

// wasNamed reports whether id has named this stream up to pos.
func (h *History) wasNamed(id string, pos uint64) bool {
	return slices.ContainsFunc(h.formerIDs(), func(a alias) bool { return strings.EqualFold(a.id, id) && pos <= a.until })
}

// enter returns the history after an epoch record that ends at pos.
func (h *History) enter(epoch, pos uint64) *History {
	epochs := h.Epochs
	if len(epochs) >= maxEpochs {
		epochs = epochs[1:]
	}
	next := *h
	next.Epochs = append(append(make([]EpochMark, 0, len(epochs)+1), epochs...),
		EpochMark{Epoch: epoch, Start: pos})
	return &next
}

// Request has what a replica asks for in PSYNC, and what it said about itself before.
type Request struct {
	ID     string // "?" or "": it wants a full resync
	Pos    uint64 // the replica has the stream up to this position, which is the offset of PSYNC − 1
	Native bool   // it sent REPLCONF holdfast, so Epoch is set
	Epoch  uint64 // the epoch of its data
}

// Match decides whether the replica may continue from q.Pos. first and end are the window of the
// backlog. If the replica may not, why has the reason for the log.
//
//  1. The replica's history must be ours up to q.Pos. Either it has our ID, or it has our former ID
//     and nothing after the point where we gave up that name. For a member of a group, every
//     former ID counts, not only the last one.
//  2. The backlog must still have the bytes after q.Pos, and q.Pos must not lie after its end.
//  3. The data epoch of a native replica must be the one that our history has at q.Pos. The ids
//     alone do not show that: a master that came back with its old id may have written on after the
//     point where its successor took over.
func (h *History) Match(q Request, first, end uint64) (ok bool, why string) {
	switch {
	case q.ID == "" || q.ID == "?":
		return false, "Full resync requested"
	case strings.EqualFold(q.ID, h.ID), q.Native && q.Epoch > 0 && h.wasNamed(q.ID, q.Pos):
	case h.ID2 == "" || !strings.EqualFold(q.ID, h.ID2):
		return false, fmt.Sprintf("Replication ID mismatch (Replica asked for '%s', my replication IDs are '%s' and '%s')",
			q.ID, h.ID, h.SecondID())
	case q.Pos > h.Second:
		return false, fmt.Sprintf("Requested offset for second ID was %d, but I can reply up to %d",
			q.Pos+1, h.SecondOffset())
	}
	switch {
	case q.Pos > end:
		return false, fmt.Sprintf("the requested offset %d is greater than the master replication offset %d", q.Pos+1, end)
	case q.Pos < first:
		return false, fmt.Sprintf("lack of backlog (Replica request was: %d, the backlog begins at %d)", q.Pos+1, first+1)
	}
	if q.Native {
		if epoch, known := h.EpochAt(q.Pos); !known || epoch != q.Epoch {
			return false, fmt.Sprintf("Data epoch mismatch (Replica has epoch %d at offset %d, my history has epoch %d there)",
				q.Epoch, q.Pos, epoch)
		}
	}
	return true, ""
}
