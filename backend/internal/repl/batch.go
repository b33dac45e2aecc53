package repl

import (
	"holdfast/backend/internal/repl/dataclock"
	"holdfast/backend/protocol"
)

// Command is one command of a Batch. Args point into the batch's buffer.
type Command struct {
	DB   int
	Args [][]byte
	// End is the stream offset just after the command or, inside MULTI…EXEC, just after the
	// transaction.
	End uint64
	// Mark identifies the proxy request that caused this write, so that a new master can return the
	// reply after a failover. It is the payload of a metadata record in the stream, or nil if the
	// write has none.
	Mark []byte
	// Replies is the content of the transaction's hf:replies record, or nil if it has none.
	Replies []byte
}

// Batch is a sequence of complete units of a replication stream. It is valid until Follower.Apply returns.
type Batch struct {
	Raw           []byte            // the bytes as received
	From          uint64            // offset of the first byte
	Commands      []Command         // to be executed; without SELECT, MULTI, EXEC and PING
	Epochs        []EpochMark       // the epochs that begin in the batch
	CommitRecords []CommitRecord    // metadata that says which replicas must acknowledge writes, or up to which offset they have done so
	Setups        []SetupRecord     // changes to the group's scripts, users or settings
	Orders        []Order           // steps of a comparison
	GetAck        bool              // the master asks for an acknowledgement
	Filler        bool              // the batch may have a filler, which replaces messages that the master no longer has
	LacksMessages bool              // the batch may have a filler, or the record hf:skipped
	messages      bool              // the batch may have messages or a filler
	acked         uint64            // replication offset that all nodes of the group have acknowledged, as announced in this batch; 0 if not announced
	clock         dataclock.Reading // the last reading of the master's clock in the batch, if any
	stamps        []stampEvent
	writeEnd      uint64 // offset after the last write so far (see Stamps)
	db            int    // database that is selected after the batch

	Receipts []protocol.Receipt // they concern no later command, so they can be applied after the batch
}

// SetupRecord is a stream record that changes the group's scripts, users or settings.
type SetupRecord struct {
	Before  int    // number of commands in the batch that precede the record
	End     uint64 // stream offset just after the record
	Content []byte // the group's ID, a colon and the encoded changes
	Mark    []byte // as Command.Mark, for the last record of a unit without commands; only 0.3.0 marks such units
}

// Order is a record hf:compare.
type Order struct {
	Before  int // number of commands in the batch that precede the record
	Content []byte
}

// EndsUnit reports whether command i stands alone or is the last command of its transaction.
func (b *Batch) EndsUnit(i int) bool {
	return i == len(b.Commands)-1 || b.Commands[i+1].End != b.Commands[i].End
}

// End returns the offset just after the batch.
func (b *Batch) End() uint64 { return b.From + uint64(len(b.Raw)) }

// DB returns the database that is selected after the batch.
func (b *Batch) DB() int { return b.db }
