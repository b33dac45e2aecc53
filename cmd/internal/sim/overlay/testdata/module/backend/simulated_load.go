package backend

import (
	"math/rand/v2"
	"slices"

	"holdfast/backend/internal/repl/replycache"
	"holdfast/backend/netio"
	"holdfast/backend/protocol"
)

var (
	batchLength int // a batch runs out of time after one in so many requests
	fullEvery   int // one in so many new clients takes the place of an idle link
)

func init() { netio.Knobs["batchLength"], netio.Knobs["fullEvery"] = &batchLength, &fullEvery }

func oneIn(n int) bool { return n > 0 && rand.IntN(n) == 0 }

type takenReceipt struct {
	master         *Node
	epoch, through uint64
}

// taken has the receipts that any master has taken, by link.
var taken = map[string][]takenReceipt{}

func (n *Node) noteTaken(receipts []protocol.Receipt) {
	for _, r := range receipts {
		taken[r.Link] = append(taken[r.Link], takenReceipt{n, n.Role.Epoch, r.Through})
		if r.Through == protocol.WholeLink {
			replycache.Ended[r.Link] = true
		}
	}
}

// MayHaveMissedReceipt reports whether the last receipt for a request went to an earlier master than n. A link to
// a replica gets none, although a delayed read on it can expire a key once that replica has become the master.
func (n *Node) MayHaveMissedReceipt(link string, seq uint64) bool {
	if netio.ReplicaLinks[link] {
		return true
	}
	for _, r := range slices.Backward(taken[link]) {
		if r.through >= seq {
			return r.master != n || r.epoch != n.Role.Epoch
		}
	}
	return false
}

// KeptReplies returns the numbers of the requests in the reply cache, by link. It takes no lock.
func (n *Node) KeptReplies() map[string][]uint64 { return n.links.replies.Kept() }
