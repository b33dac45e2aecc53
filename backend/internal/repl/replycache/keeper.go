package replycache

import (
	"encoding/binary"
	"slices"

	"holdfast/backend/protocol"
)

// Keeper holds a master's replies to the requests of one link that changed nothing, until the proxy has
// them. Such a request is overtaken if a later write of its client takes effect first. A proxy that then
// loses the link cannot repeat the request: it would see that write, or what other clients did in response
// to it. The rules:
//
//  1. The proxy says which requests form one client's pipeline (protocol.Pipelines). A write outside a
//     pipeline overtakes nothing.
//  2. The unit of a write in a pipeline carries the replies that the write overtakes. So every node that
//     has the write has those replies.
//  3. A large reply to a read costs too much to replicate for that reason alone. The unit only reports the
//     read as repeatable, and the Keeper watches its keys. The write that changes one of them carries the
//     reply, or reports it as lost if there is no copy.
//  4. If the Keeper is full or switched off, it says nothing about further requests, but keeps watching.
//     The proxy then judges by the keys that the requests name.
//
// Callers must hold the engine lock.
type Keeper struct {
	pipelines []protocol.Pipeline // as announced last, but with request numbers
	current   int                 // index of the first pipeline that has not ended
	entered   bool                // reportsFrom and watchedFrom refer to the current pipeline
	on        bool

	reports     replyLog // replies, or protocol.ReplyRepeatable or ReplyLost, that no unit has carried yet
	watched     replyLog // large replies, each behind a header and its key hashes
	reportsFrom int      // offset in reports.live() from which a write of the current pipeline overtakes
	watchedFrom int      // the same for watched
	entry       []byte   // reused buffer for the header and the key hashes

	wrote   uint64 // number of the last request that changed something
	look    Look
	changed KeySet // the keys that the running request has changed, if replies are watched
}

// Look is what one request has looked at.
type Look struct {
	KeySet
	MayWrite bool // the request could change something if it were repeated
	seq      uint64
}

// Sizes of replies, in bytes.
const (
	smallReply = 512     // a read in a pipeline is subject to rule 3 if its reply is larger
	cheapReply = 2 << 10 // the same outside a pipeline, where a write rarely follows
	maxKept    = 4 << 20 // limit for Keeper.reports, and for the replies in Keeper.watched
	idleBuffer = 4 << 10 // an unused buffer above this capacity is freed
)

// An entry of Keeper.watched begins with one of these states, and the size of its key hashes.
const (
	watchesKeys byte = iota
	watchesAll
	watchesNothing

	watchHeader = 1 + 4
)

// Announce takes a proxy's notice, which follows request number seq. on is false if the replicas do not
// know the record that carries replies.
func (k *Keeper) Announce(n protocol.Pipelines, seq uint64, on bool) {
	k.pipelines, k.current, k.entered, k.on = k.pipelines[:0], 0, false, on
	for _, p := range n.List {
		k.pipelines = append(k.pipelines, protocol.Pipeline{First: seq + p.First, Last: seq + p.Last, Continued: p.Continued})
	}
	k.reports.dropThrough(n.Answered)
	k.watched.dropThrough(n.Answered)
}

// InPipeline reports whether request seq belongs to a pipeline. seq must not decrease between calls.
func (k *Keeper) InPipeline(seq uint64) bool {
	for k.current < len(k.pipelines) && k.pipelines[k.current].Last < seq {
		k.current, k.entered = k.current+1, false
	}
	if k.current == len(k.pipelines) || seq < k.pipelines[k.current].First {
		return false
	}
	if !k.entered {
		k.entered, k.reportsFrom, k.watchedFrom = true, k.reports.size(), k.watched.size()
		if k.pipelines[k.current].Continued { // the client's earlier requests cannot be told from those of others
			k.reportsFrom, k.watchedFrom = 0, 0
		}
	}
	return true
}

// Wants reports whether the reply to request seq, which has just ended, is to be kept.
func (k *Keeper) Wants(seq uint64) bool {
	return k.wrote != seq && k.on && k.reports.size() < maxKept
}

// KeepSmall keeps the reply to request seq if it is small, and reports whether it was.
func (k *Keeper) KeepSmall(seq uint64, reply []byte) bool {
	if in := k.InPipeline(seq); len(reply) > cheapReply || in && len(reply) > smallReply {
		return false
	}
	k.reports.add(seq, reply)
	return true
}

// Look returns the record of what request seq looks at, for the caller to fill in.
func (k *Keeper) Look(seq uint64) *Look {
	if k.look.seq != seq {
		k.look.reset()
		k.look.seq, k.look.MayWrite = seq, false
	}
	return &k.look
}

// HasRoom reports whether KeepLarge takes a reply of the given size.
func (k *Keeper) HasRoom(size int) bool { return size <= maxReply && k.watched.size() < maxKept }

// KeepLarge keeps the reply to request seq, whose Look is complete. reply is nil if it is not to be copied.
func (k *Keeper) KeepLarge(seq uint64, reply []byte) {
	k.InPipeline(seq) // a pipeline's entries begin with those of its first request
	look := k.Look(seq)
	switch {
	case look.MayWrite && reply != nil:
		k.reports.add(seq, reply)
	case k.watched.size() < 2*maxKept:
		k.reports.add(seq, []byte(protocol.ReplyRepeatable))
		state := watchesKeys
		if look.all {
			state, look.hashes = watchesAll, look.hashes[:0]
		}
		k.entry = look.appendTo(binary.LittleEndian.AppendUint32(append(k.entry[:0], state), uint32(8*len(look.hashes))))
		k.watched.addJoined(seq, k.entry, reply)
	}
}

// Changes returns the set to which the caller adds the keys that the running request changes, or nil if
// no reply is watched. k may be nil.
func (k *Keeper) Changes() *KeySet {
	if k == nil || k.watched.n == 0 {
		return nil
	}
	return &k.changed
}

// Overtake records that request seq has changed something. It returns the reports that the request's unit
// has to carry, which are valid until the next call of a method. k may be nil.
func (k *Keeper) Overtake(seq uint64) (reports []byte) {
	if k == nil {
		return nil
	}
	k.wrote = seq
	if k.InPipeline(seq) {
		if !k.changed.empty() {
			k.reportChanged()
		}
		reports = k.reports.cutFrom(k.reportsFrom)
	}
	k.changed.reset()
	return reports
}

// reportChanged reports the watched replies of the current pipeline whose keys have changed.
func (k *Keeper) reportChanged() {
	slices.Sort(k.changed.hashes)
	eachReply(k.watched.live()[k.watchedFrom:], func(seq uint64, entry []byte) {
		end := watchHeader + binary.LittleEndian.Uint32(entry[1:])
		if entry[0] == watchesNothing || entry[0] == watchesKeys && !k.changed.overlaps(entry[watchHeader:end]) {
			return
		}
		entry[0] = watchesNothing
		if reply := entry[end:]; len(reply) > 0 {
			k.reports.add(seq, reply)
		} else {
			k.reports.add(seq, []byte(protocol.ReplyLost))
		}
	})
}
