// Package unit groups a node's changes into units and appends them to the replication stream. A unit
// holds the changes of one command, transaction or script, and is applied atomically on the node and on
// its replicas.
package unit

import (
	"bytes"

	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/repl/ackgate"
	"holdfast/backend/internal/repl/replycache"
)

// Writer collects the changes of one request, transaction or script into a unit, and appends the unit to the
// replication stream. Callers must hold the engine lock.
type Writer struct {
	Leads bool               // whether the node writes its own changes to the stream; a replica copies its master's stream instead
	Keys  ackgate.KeyOffsets // for each key, the replication offset of its last change

	stream  *repl.Stream
	replies *replycache.Cache
	depth   int
	from    uint64
	dirty   bool   // something was appended since the last Publish
	atEnd   func() // see AfterEnd; usually nil

	// The remaining fields describe the unit that is being collected.
	count  int                // number of commands, without records
	asCame bool               // the last command is a client's request as the client sent it
	echo   []byte             // the reply that a replica will compute for that command; empty if unknown
	author replycache.Request // the client request that caused the collected commands
	keeper *replycache.Keeper // has the replies that the request may overtake; may be nil

	setupEnd *uint64 // see AddSetup; usually nil
}

// Init sets the replication stream that the Writer appends to, and the cache in which it stores the
// reply to each replicated request.
func (u *Writer) Init(stream *repl.Stream, replies *replycache.Cache) {
	u.stream, u.replies = stream, replies
}

// Begin starts a unit. Calls may be nested: if a unit is already open, the following changes are added to that unit.
func (u *Writer) Begin() {
	if u.depth++; u.depth == 1 {
		u.from = u.stream.Offset()
		u.open()
	}
}

func (u *Writer) open() {
	u.count, u.asCame, u.author, u.keeper = 0, false, replycache.Request{}, nil
	u.stream.Begin()
}

// Add adds a command for database db to the unit that Begin started.
func (u *Writer) Add(db int, args [][]byte) { u.AddEffect(db, args, false) }

// AddEffect adds a command that is replicated instead of the client's original request. If borrow is true, args is not
// copied, and must stay unchanged until the current unit is appended to the replication stream.
func (u *Writer) AddEffect(db int, args [][]byte, borrow bool) {
	if !u.Leads {
		return
	}
	u.asCame, u.echo = false, append(u.echo[:0], certainReply(args)...)
	u.add(db, args, borrow)
}

func (u *Writer) add(db int, args [][]byte, borrow bool) {
	u.count++
	if borrow {
		u.stream.AddBorrowed(db, args)
	} else {
		u.stream.Add(db, args)
	}
}

// AddRequest adds a client's unmodified request to the unit being collected for replication. If borrow is true, args is
// not copied, and must stay unchanged until that unit ends.
func (u *Writer) AddRequest(db int, args [][]byte, borrow bool) {
	if u.Leads {
		u.asCame, u.echo = true, u.echo[:0]
		u.add(db, args, borrow)
	}
}

// AddSetup adds an hf:setup record to the open unit. When the unit is complete, its end is stored in end.
func (u *Writer) AddSetup(content string, end *uint64) {
	if u.Leads {
		u.setupEnd = end
		u.stream.AddSetup(content)
	}
}

// certainReply returns the reply that every node gives to the effects of the most common requests, which set an
// expiry. It returns "" for any other command.
func certainReply(args [][]byte) string {
	switch {
	case len(args) == 5 && string(args[0]) == "SET" && string(args[3]) == "PXAT":
		return "+OK\r\n"
	case len(args) == 3 && string(args[0]) == "PEXPIREAT":
		return ":1\r\n"
	}
	return ""
}

// maxEcho is the size of the largest reply that NoteReply copies.
const maxEcho = 128

// NoteReply records the reply that a script got for the command of the last AddRequest. Many scripts make one
// change and return its reply. A replica computes that reply itself, so the unit need not carry it.
func (u *Writer) NoteReply(reply []byte) {
	if u.count == 1 && len(reply) <= maxEcho {
		u.echo = append(u.echo[:0], reply...)
	}
}

// Empty reports whether no command has been added to the open unit.
func (u *Writer) Empty() bool { return u.count == 0 }

// Sign records which client request caused the commands being collected for replication. The parameter
// simple must be false for EXEC and scripts: even if they add only one command, that command is not
// the request that the client sent. keeper belongs to the request's link, and may be nil.
func (u *Writer) Sign(a replycache.Request, keeper *replycache.Keeper, simple bool) {
	u.author, u.keeper = a, keeper
	u.asCame = u.asCame && simple
}

// AddAlone replicates a single command. Between Begin and End, the command joins the unit being collected. Otherwise it
// is appended to the replication stream by itself.
func (u *Writer) AddAlone(db int, args [][]byte) {
	u.Begin()
	u.Add(db, args)
	u.End()
}

// Cut appends the commands collected so far to the replication stream as one unit, and starts a new one. It does
// nothing inside a nested Begin.
func (u *Writer) Cut() {
	if u.depth == 1 {
		u.close()
		u.open()
	}
}

// End finishes the unit that the matching Begin started, and returns the replication offset after it. It returns 0 if
// the unit is empty or the call is nested in another Begin.
func (u *Writer) End() uint64 {
	if u.depth--; u.depth > 0 {
		return 0
	}
	u.close()
	end := u.stream.Offset()
	if f := u.atEnd; f != nil {
		u.atEnd = nil
		f()
	}
	if end != u.from {
		u.dirty = true
		u.Keys.EndUnit(end)
		return end
	}
	if u.Keys.Touched() { // keys were changed although nothing was appended to the stream
		u.Keys.EndUnit(end)
	}
	return 0
}

// AfterEnd calls f once the open unit is in the stream, or at once if none is open. It replaces a function that
// still waits.
func (u *Writer) AfterEnd(f func()) {
	if u.depth == 0 {
		f()
	} else {
		u.atEnd = f
	}
}

// close appends the collected commands to the replication stream. If needed, it also appends a record
// that identifies the proxy request that caused them, so that a new master can still answer that
// request after a failover. The reply is added to the reply cache even if the stream stores nothing.
//
// A unit with only records leaves the cache alone and gets no mark, which a replica of 0.3.0 would ignore.
func (u *Writer) close() {
	if u.count == 0 {
		u.stream.End()
		u.noteSetupEnd()
		return
	}
	overtaken := u.keeper.Overtake(u.author.Seq)
	if len(overtaken) > 0 {
		u.stream.AddReplies(overtaken)
	}
	computable := u.count == 1 && (u.asCame || bytes.Equal(u.author.Reply, u.echo))
	if mark := u.replies.Mark(&u.author, computable); mark != nil {
		u.stream.Mark(mark)
	}
	u.stream.End()
	u.noteSetupEnd()
	u.replies.Add(&u.author, u.stream.Position())
	if len(overtaken) > 0 {
		u.replies.AddOvertaken(overtaken)
	}
}

func (u *Writer) noteSetupEnd() {
	if u.setupEnd != nil {
		*u.setupEnd = u.stream.Offset()
		u.setupEnd = nil
	}
}

// Record calls the given function, which writes a Holdfast metadata record to the replication stream and reports
// whether it wrote anything. The record is not part of the unit being collected.
func (u *Writer) Record(append func() bool) {
	before := u.stream.Offset()
	if !append() {
		return
	}
	u.dirty = true
	if u.depth > 0 && u.from == before {
		u.from = u.stream.Offset()
	}
}

// EndWithout records the current replication offset as the last change of the keys that were modified
// outside Begin and End, for example by the background deletion of expired keys.
func (u *Writer) EndWithout() {
	if u.depth == 0 {
		u.Keys.EndUnit(u.stream.Offset())
	}
}

// Publish makes everything appended to the replication stream available for sending to the replicas.
// It is called before the engine lock is released. It returns true if the caller has to wake the
// replicas afterwards.
func (u *Writer) Publish() bool {
	if !u.dirty {
		return false
	}
	u.dirty = false
	u.stream.Publish()
	return true
}

// MarkDirty tells the Writer that the caller has appended directly to the stream, so that the next
// Publish makes those bytes visible to the replicas.
func (u *Writer) MarkDirty() { u.dirty = true }
