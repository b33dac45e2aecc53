package aggregate

import (
	"cmp"
	"math/bits"
	"slices"

	"holdfast/backend/command"
	"holdfast/backend/resp"
)

// The merged slow log contains all of the master's entries, but only reads from replicas: replicated
// writes are already in the master's log.
//
// Each node numbers its slow log entries from 0, so the merged log needs new IDs. A merged ID combines
// the entry's timestamp, the node's index and the entry's ID on that node. It is therefore the same on
// all proxies, and increases with time. It stays below 2^53, the limit for clients that use
// floating-point numbers.
const (
	ownIDBits = 15 // bits of a merged ID that hold the entry's original ID; IDs repeat if a node logs more than 2^15 entries in a second
	indexBits = 5
)

// slowEntry is an entry of one node's SLOWLOG GET reply, with the ID that it has in the merged log of
// all nodes.
type slowEntry struct {
	id int64
	resp.Value
}

// Slowlog merges replies to SLOWLOG GET. It returns the newest limit entries, or all if limit is negative.
func Slowlog(replies []Reply, limit, proto int) []byte {
	all := slowEntries(replies)
	if limit >= 0 && limit < len(all) {
		all = all[:limit]
	}
	b := resp.AppendArray(nil, len(all))
	for _, e := range all {
		b = resp.AppendInt(resp.AppendArray(b, len(e.Elems)), e.id)
		for _, v := range e.Elems[1:] {
			b = AppendValue(b, proto, v)
		}
	}
	return b
}

// SlowlogLen returns the reply to SLOWLOG LEN, given the master's count and the replicas' logs.
func SlowlogLen(atMaster int64, replicas []Reply) []byte {
	ofReplicas := 0
	for _, a := range replicas {
		ofReplicas += len(slowReads(a.Elems))
	}
	return resp.AppendInt(nil, atMaster+int64(ofReplicas))
}

// slowEntries merges the nodes' slow logs, newest entry first.
func slowEntries(logs []Reply) (all []slowEntry) {
	nodeBits := max(indexBits, bits.Len(uint(len(logs)))) // a large cluster takes bits from the original ID
	ownBits := ownIDBits + indexBits - nodeBits
	for _, log := range logs {
		entries := log.Elems
		if log.Replica {
			entries = slowReads(entries)
		}
		for _, e := range entries {
			if len(e.Elems) > 3 {
				own, at := e.Elems[0].Int&(1<<ownBits-1), e.Elems[1].Int
				all = append(all, slowEntry{(at<<nodeBits|int64(log.Index))<<ownBits | own, e})
			}
		}
	}
	slices.SortFunc(all, func(a, b slowEntry) int { return cmp.Compare(b.id, a.id) })
	return all
}

// slowReads returns the entries for commands that the proxy routes to replicas.
func slowReads(entries []resp.Value) []resp.Value {
	return slices.DeleteFunc(slices.Clone(entries), func(e resp.Value) bool {
		if len(e.Elems) < 4 || len(e.Elems[3].Elems) == 0 {
			return true
		}
		var args [][]byte
		for _, word := range e.Elems[3].Strings() {
			args = append(args, []byte(word))
		}
		cmd := command.Find(args)
		return cmd == nil || !replicasServe(cmd, args)
	})
}
