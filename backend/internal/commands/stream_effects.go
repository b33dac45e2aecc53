package commands

import (
	"math"
	"slices"

	"holdfast/backend/internal/store/types"
)

// Keywords of the commands that replicate stream changes.
var (
	wordEqual          = []byte("=")
	wordXClaim         = []byte("XCLAIM")
	wordTime           = []byte("TIME")
	wordRetryCount     = []byte("RETRYCOUNT")
	wordForce          = []byte("FORCE")
	wordJustID         = []byte("JUSTID")
	wordLastID         = []byte("LASTID")
	wordXGroup         = []byte("XGROUP")
	wordSetID          = []byte("SETID")
	wordEntriesRead    = []byte("ENTRIESREAD")
	wordCreateConsumer = []byte("CREATECONSUMER")
	wordXAck           = []byte("XACK")
	wordXAdd           = []byte("XADD")
	wordXDel           = []byte("XDEL")
	wordXTrim          = []byte("XTRIM")
	wordXSetID         = []byte("XSETID")
	wordMaxLen         = []byte("MAXLEN")
	wordMaxDeletedID   = []byte("MAXDELETEDID")
	wordZero           = []byte("0")
)

// propagateClaim replicates the current state of a pending entry as XCLAIM. If the entry is no longer
// in the stream, the replica removes it from the group instead. id is the entry's ID as the client
// wrote it.
func (c *Ctx) propagateClaim(key, group []byte, g types.Group, id []byte, p types.Pending) {
	var time, count [types.MaxIntLen]byte
	var last [types.MaxStreamIDLen]byte
	c.Propagate(wordXClaim, key, group, p.Consumer.Name(), wordZero, id,
		wordTime, types.AppendInt(time[:0], p.Delivered),
		wordRetryCount, types.AppendInt(count[:0], int64(min(p.Count, math.MaxInt64))),
		wordForce, wordJustID, wordLastID, g.LastID().Append(last[:0]))
}

// propagateGroup replicates a consumer group's last-delivered ID and read count as XGROUP SETID.
// A replicated XCLAIM includes the ID, but not the count.
func (c *Ctx) propagateGroup(key, group []byte, g types.Group) {
	var last [types.MaxStreamIDLen]byte
	var read [types.MaxIntLen]byte
	c.Propagate(wordXGroup, wordSetID, key, group, g.LastID().Append(last[:0]),
		wordEntriesRead, types.AppendInt(read[:0], g.EntriesRead()))
}

// propagateConsumer replicates the creation of a consumer as XGROUP CREATECONSUMER, unless the command has
// given it an entry: the XCLAIM of that entry creates the consumer.
func (c *Ctx) propagateConsumer(key, group []byte, consumer types.Consumer) {
	if consumer.Pending() == 0 {
		c.Propagate(wordXGroup, wordCreateConsumer, key, group, consumer.Name())
	}
}

// propagateIDs replicates a command that ends in a list of IDs. It splits a long list into several
// commands, and replicates nothing for an empty one.
func (c *Ctx) propagateIDs(ids []types.StreamID, command ...[]byte) {
	const perCommand = 1000
	for part := range slices.Chunk(ids, perCommand) {
		words := slices.Grow(slices.Clip(command), len(part))
		for _, id := range part {
			words = append(words, id.Append(nil))
		}
		c.Propagate(words...)
	}
}
