package repl

import (
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// noDB as the selected database forces a SELECT before the next command in the stream.
const noDB = -1

// Stream is a node's replication stream: its IDs, its epochs and its recent bytes. A master appends
// the commands that it executes. A replica passes on its master's bytes verbatim, so an offset means
// the same all along a chain of replicas.
//
// The methods that change the stream, and ResumePoint, are called under the engine lock. History,
// Published and Wake may be called anywhere. The append methods allocate nothing but new chunks of
// the backlog.
type Stream struct {
	log     *Backlog
	hist    atomic.Pointer[History]
	active  atomic.Bool
	relays  bool // the node follows a master, and must not add a SELECT of its own
	db      int  // database selected at the end of the stream; noDB: unknown
	unit    openUnit
	stamps  Stamps
	commits CommitInfo
	held    func() uint64 // returns the offset up to which this node, as a replica, has stored the stream and may acknowledge it
	moved   func(replaced bool)

	ackedByAll   func(members map[string]memberPlace) uint64 // returns the offset that all other nodes of the group have acknowledged; set by NewFeeds
	ackedChecked uint64                                      // stream offset at which announceAcked last checked how much all nodes have acknowledged

	messagesEnd, fillerEnd atomic.Uint64 // see MessagesEnd and FillerEnd

	withheldEnd atomic.Uint64 // Redis and Valkey may not resume before this offset (see Feeds.WithholdCommand)
	withholding bool          // the withheld command is not published yet
}

// NewStream returns an inactive stream. It records nothing and its offset does not move, so it
// costs a node without replicas nothing. size is repl-backlog-size in bytes.
func NewStream(size uint64) *Stream {
	s := &Stream{log: NewBacklog(size, 0), db: noDB, moved: func(bool) {}, held: func() uint64 { return Everything }}
	s.ackedByAll = func(map[string]memberPlace) uint64 { return 0 }
	s.stamps = Stamps{s: s, steady: new(int64), due: never, Grouped: func() bool { return false }}
	s.log.markUnitEnd(noDB)
	s.hist.Store(NewHistory(NewID(), 0, 0))
	return s
}

// OnMoved sets a function that is called, under the engine lock, when the replication ID changes. Its
// argument is true if the whole stream was replaced (Reset), and false if the stream continues under
// the new ID.
func (s *Stream) OnMoved(f func(replaced bool)) { s.moved = f }

// SetHolder provides what this node needs to count itself among the replicas that have acknowledged a write. The first
// argument is the node's incarnation, by which write quorums list their members. The callback "own" returns the offset
// up to which the node has stored the stream, and is called under the engine lock.
func (s *Stream) SetHolder(incarnation string, own func() uint64) {
	s.commits.incarnation, s.held = incarnation, own
}

// CommitInfo returns what the stream says about acknowledgements: which replicas must acknowledge
// writes, and up to which offset they have.
func (s *Stream) CommitInfo() *CommitInfo { return &s.commits }

// Readable returns the replication offset up to which a node that is not a master may show writes to
// clients. Later writes are not yet known to be acknowledged by enough replicas.
func (s *Stream) Readable() uint64 { return s.commits.Readable(s.held()) }

// Acknowledged returns the offset up to which enough replicas are known to have acknowledged the stream, so that every
// later master must have it. A holder knows that of its own copy, also after a restart that has kept its incarnation.
func (s *Stream) Acknowledged() uint64 {
	t := s.commits
	if !t.Needed() || slices.ContainsFunc(t.pairs, func(h Holders) bool { return h.N == 0 }) {
		return t.confirmed // such a master may send a write, and fail before it stores and answers it
	}
	t.follows = true
	return t.Readable(s.held())
}

// RestoreCommitInfo restores which replicas must acknowledge writes, and how far they have, from the
// text saved in a snapshot (see CommitInfo.String). Call it after Reset. The second argument is true
// if this node received the snapshot from a master, as its replica.
func (s *Stream) RestoreCommitInfo(told string, joined bool) {
	s.commits.restore(told)
	s.commits.follows = joined
}

// Activate makes the stream record writes from now on. A stream that was inactive gets a new
// replication ID, because no replica can resume across writes that were not recorded. Redis does the
// same when it creates the backlog, in syncCommand.
func (s *Stream) Activate() {
	if s.active.Load() {
		return
	}
	s.Reset(NewHistory(NewID(), s.hist.Load().DataEpoch(), s.log.Written()), s.log.Written(), noDB)
}

// Deactivate stops recording (repl-backlog-ttl) and empties the backlog.
func (s *Stream) Deactivate() {
	s.active.Store(false)
	pos := s.log.Written()
	s.log.Reset(pos)
	s.stamps.reset(pos)
	s.log.markUnitEnd(noDB)
	s.hist.Store(NewHistory(NewID(), s.hist.Load().DataEpoch(), pos))
}

// Active reports whether writes are being recorded in the stream.
func (s *Stream) Active() bool { return s.active.Load() }

// Reset replaces the history after a full resync, or after loading from disk. The stream becomes
// active and continues at offset pos with database db selected. All readers are dropped.
func (s *Stream) Reset(h *History, pos uint64, db int) {
	s.log.Reset(pos)
	s.stamps.reset(pos)
	s.messagesEnd.Store(0)
	s.fillerEnd.Store(0)
	s.withheldEnd.Store(0)
	s.restart(h, db)
}

func (s *Stream) restart(h *History, db int) {
	s.hist.Store(h)
	s.log.markUnitEnd(db)
	s.db = db
	s.commits.restore("")
	s.active.Store(true)
	s.moved(true)
}

// Lead switches the stream to the master role. It gets a new replication ID; replicas that know the
// old ID may resume from any offset up to the current one. The next command is preceded by a SELECT.
func (s *Stream) Lead() {
	s.Activate()
	s.rename(NewID())
	s.relays = false
	s.db = noDB
	s.stamps.noteTerm(s.log.Written())
	s.commits.follows = false
	s.moved(false)
}

// rename changes the replication ID at the current offset and disconnects the replicas. They can
// reconnect with a partial resync, since they have received nothing beyond this offset under the old
// ID.
func (s *Stream) rename(id string) {
	s.hist.Store(s.hist.Load().shift(id, s.log.Written()))
	s.log.Renamed()
}

// Follow switches the stream to the replica role. From now on it receives only the master's bytes,
// through the Relay method.
func (s *Stream) Follow() {
	s.Activate()
	s.relays = true
	s.db = max(s.db, 0)
}

// Continue adopts the replication ID from a master's +CONTINUE reply. It returns true if the ID has
// changed; this node's own replicas must then be disconnected so that they learn the new ID.
func (s *Stream) Continue(id string) bool {
	h := s.hist.Load()
	s.commits.follows = true
	if id == "" || id == h.ID {
		return false
	}
	s.rename(id)
	if !s.stamps.Grouped() {
		s.stamps.noteTerm(s.log.Written())
	}
	s.moved(false)
	return true
}

// LearnFormerID records the offset at which the master switched from its previous replication ID to
// the current ID. The argument may be nil. A lagging replica makes that switch at a lower offset than
// its master. Without the master's offset, this replica would, once promoted, refuse a partial resync
// to nodes that are between the two offsets.
func (s *Stream) LearnFormerID(master *History) {
	if h := *s.hist.Load(); master != nil && master.ID == h.ID && !h.wasNamed(master.ID2, master.Second) {
		h.aliases = append(slices.Clone(h.aliases), alias{master.ID2, master.Second})
		s.hist.Store(&h)
	}
}

// Append adds a single command on database db to the stream.
func (s *Stream) Append(db int, args [][]byte) {
	s.Begin()
	s.AddBorrowed(db, args)
	s.End()
}

// Begin starts a unit. End appends the unit to the stream, unless it is empty. Several commands get MULTI and EXEC
// around them, as in Redis (propagatePendingCommands).
func (s *Stream) Begin() { s.unit.reset() }

// Add adds a command to the atomic sequence that Begin has started.
func (s *Stream) Add(db int, args [][]byte) { s.add(db, args, false) }

// AddBorrowed is like Add, but references large arguments instead of copying them. The caller must not
// modify args until it has called End.
func (s *Stream) AddBorrowed(db int, args [][]byte) { s.add(db, args, true) }

func (s *Stream) add(db int, args [][]byte, borrow bool) {
	if !s.active.Load() {
		return
	}
	if IsMessage(args[0]) {
		s.unit.messages = true
		if s.db != noDB {
			db = s.db // a message belongs to no database, and a SELECT would go to the append-only file
		}
	} else {
		s.unit.writes = true
	}
	if db != s.db {
		s.unit.text = appendSelect(s.unit.text, db)
		s.db, s.unit.selectEnd = db, len(s.unit.text)
	}
	s.unit.add(args, borrow)
}

// Grown estimates the memory, in bytes, needed to add n more bytes to the commands collected since
// Begin. It counts their final copy in the backlog, and a larger buffer if they outgrow the current
// one.
func (s *Stream) Grown(n int) int64 {
	if !s.active.Load() || s.relays {
		return 0
	}
	size := int64(len(s.unit.text) + n)
	if size <= int64(cap(s.unit.text)) {
		return size
	}
	return size + size + size/4
}

// Mark adds a PING with the given payload to the commands collected since Begin. The payload
// identifies the proxy request that caused these commands. If no command was collected, Mark does
// nothing.
func (s *Stream) Mark(payload []byte) {
	if u := &s.unit; u.count > 0 {
		u.text = resp.AppendBulk(append(u.text, "*2\r\n$4\r\nPING\r\n"...), payload)
		u.count++
	}
}

// EpochAt returns the epoch that stream offset pos belongs to. pos must lie in b, a batch of commands from the master
// that has not been appended to this stream yet.
func (s *Stream) EpochAt(b *Batch, pos uint64) uint64 {
	epoch := s.hist.Load().DataEpoch()
	for _, m := range b.Epochs {
		if m.Start <= pos {
			epoch = m.Epoch
		}
	}
	return epoch
}

// End appends the commands collected since Begin to the stream.
func (s *Stream) End() {
	if s.unit.count == 0 { // nothing to append; write no field, because INFO may call End while a goroutine that loads data reads the stream without the lock
		return
	}
	if s.log.Written()-s.ackedChecked >= ackedStep {
		s.announceAcked()
		if s.stamps.grown != nil {
			s.stamps.grown()
		}
	}
	u := &s.unit
	messages, writes, selectEnd, alone := u.messages, u.writes, uint64(u.selectEnd), u.count == 1
	if writes || selectEnd > 0 {
		s.stamps.beforeWrite()
	}
	start := s.log.Written()
	u.moveTo(s.log)
	switch {
	case writes, selectEnd > 0 && !alone:
		s.stamps.NoteWrite(s.log.Written())
	case selectEnd > 0: // without MULTI, the replicas take the SELECT and the message for two units
		s.stamps.NoteWrite(start + selectEnd)
	}
	if messages {
		s.messagesEnd.Store(s.log.Written())
	}
}

// Ping appends a PING to the stream. It serves as a keepalive (repl-ping-replica-period), or as
// something for the replicas to acknowledge before the master answers a strongly consistent read.
func (s *Stream) Ping() {
	if s.active.Load() {
		s.log.AppendString(pingCommand)
	}
}

// GetAck asks every replica to acknowledge at once. Holdfast replicas do so without being asked.
func (s *Stream) GetAck() {
	if s.active.Load() {
		s.log.AppendString("*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n")
	}
}

// BeginEpoch appends the record that announces a new epoch, with its number and the master's run ID. It returns the
// stream offset just after the record.
func (s *Stream) BeginEpoch(epoch uint64, runID string) uint64 {
	s.appendRecord(AppendEpochPayload(nil, epoch, runID))
	s.hist.Store(s.hist.Load().enter(epoch, s.log.Written()))
	s.commits.apply(CommitRecord{Barrier: true}, 0)
	return s.log.Written()
}

// AnnounceHolders appends a record saying that the given quorums must acknowledge writes from here on,
// unless the stream says so already.
func (s *Stream) AnnounceHolders(pairs []Holders) (appended bool) {
	if !s.active.Load() || s.commits.Matches(pairs) {
		return false
	}
	s.appendRecord(appendPairs([]byte(holdersPrefix), pairs))
	s.commits.apply(CommitRecord{Pairs: pairs}, 0)
	return true
}

// AnnounceConfirmed tells the replicas, with an hf:confirmed record in the stream, that enough
// replicas have acknowledged offset pos. It appends nothing if only earlier hf:confirmed records were
// newly acknowledged, because each record would otherwise cause another without end.
func (s *Stream) AnnounceConfirmed(pos uint64) (appended bool) {
	from := s.log.Written()
	if !s.active.Load() || min(pos, s.commits.contentAt(from)) <= s.commits.confirmed {
		return false
	}
	var payload [64]byte
	s.appendRecord(strconv.AppendUint(append(payload[:0], confirmedPrefix...), pos, 10))
	s.commits.apply(CommitRecord{From: from, End: s.log.Written(), Confirmed: pos}, 0)
	return true
}

// AnnounceSetup appends a record that replicates changes to the group's scripts, users or settings.
// content is the group's ID, a colon and the encoded changes.
func (s *Stream) AnnounceSetup(content string) (appended bool) {
	if !s.active.Load() {
		return false
	}
	s.stamps.NoteTime(time.Now().Unix()) // no command need be running, so the node's readings may be old
	s.stamps.beforeWrite()
	s.appendRecord(AppendSetupPayload(nil, content))
	s.stamps.NoteWrite(s.log.Written())
	return true
}

// AnnounceComparison appends a record hf:compare.
func (s *Stream) AnnounceComparison(order []byte) (appended bool) {
	if !s.active.Load() {
		return false
	}
	s.appendRecord(append([]byte(comparePrefix), order...))
	return true
}

// AddSetup is like AnnounceSetup, but adds the record to the commands collected since Begin.
func (s *Stream) AddSetup(content string) {
	s.stamps.NoteTime(time.Now().Unix())
	s.unit.writes = true
	s.unit.add([][]byte{[]byte("PING"), AppendSetupPayload(nil, content)}, false)
}

// appendRecord appends Holdfast metadata to the replication stream as "PING <payload>", which plain
// Redis replicas ignore.
func (s *Stream) appendRecord(payload []byte) {
	var bulk [80]byte
	s.log.AppendString("*2\r\n$4\r\nPING\r\n")
	s.log.Append(resp.AppendBulk(bulk[:0], payload))
}

// Relay appends a batch from the master after it was applied.
func (s *Stream) Relay(b *Batch) {
	if b.acked > 0 {
		s.log.allAcked(b.acked)
	}
	s.stamps.relay(b)
	s.log.Append(b.Raw)
	s.db = b.db
	if b.messages {
		s.messagesEnd.Store(s.log.Written())
	}
	if b.Filler {
		s.fillerEnd.Store(s.log.Written())
	}
	for _, m := range b.Epochs {
		s.hist.Store(s.hist.Load().enter(m.Epoch, m.Start))
	}
	for _, m := range b.CommitRecords {
		s.commits.apply(m, s.held())
	}
}

// Replay appends raw, a command or transaction read from the append-only file, to the stream. omitted
// is the length of its messages, which the file lacks. db is the database that is selected afterward.
// Holdfast stores its metadata as arguments of PING commands; the remaining parameters are the arguments
// of any such PINGs in raw.
func (s *Stream) Replay(raw []byte, omitted uint64, db int, records ...[]byte) {
	from := s.log.Written()
	if omitted > 0 {
		s.replayOmitted(raw, omitted)
	} else {
		s.log.Append(raw)
	}
	s.db = db
	s.Publish()
	for _, payload := range records {
		s.stamps.replay(payload, from)
		if epoch, _, ok := ParseEpochPayload(payload); ok {
			s.hist.Store(s.hist.Load().enter(epoch, s.log.Written()))
		}
		if m, ok := ParseCommitRecord(payload); ok {
			m.From, m.End = from, s.log.Written()
			s.commits.apply(m, 0)
		}
	}
}

// Publish lets replicas see everything that was appended so far. Call it before releasing the
// engine lock, and Wake afterwards.
func (s *Stream) Publish() {
	if s.withholding && s.Offset() >= s.withheldEnd.Load() {
		s.withholding = false
		s.withheldEnd.Store(s.Offset())
	}
	s.log.Publish()
	if len(s.unit.text) == 0 { // an open unit may have selected another database
		s.log.markUnitEnd(s.db)
	}
}

// Wake makes the replicas' goroutines send what was published.
func (s *Stream) Wake() { s.log.Wake() }

// Offset returns the offset of the end of the stream, which Redis calls master_repl_offset.
func (s *Stream) Offset() uint64 { return s.log.Written() }

// Position returns the epoch and the offset of the end of the stream.
func (s *Stream) Position() protocol.Position {
	return protocol.Position{Epoch: s.History().DataEpoch(), Offset: s.Offset()}
}

// Published returns the offset up to which replicas may see the stream.
func (s *Stream) Published() uint64 { return s.log.End() }

// History returns the stream's replication IDs and the offset at which each epoch began.
func (s *Stream) History() *History { return s.hist.Load() }

// Backlog returns the backlog, for INFO and CONFIG SET.
func (s *Stream) Backlog() *Backlog { return s.log }

// ResumePoint returns the replication ID and offset from which this node asks its master to continue
// (PSYNC).
func (s *Stream) ResumePoint() ResumePoint {
	h := s.hist.Load()
	return ResumePoint{ID: h.ID, Offset: s.log.Written(), Epoch: h.DataEpoch(), DB: max(s.db, 0)}
}

// Cut is the point of the stream at which a snapshot is taken.
type Cut struct {
	ID         string
	Offset     uint64
	DB         int    // repl-stream-db: database that is selected at the beginning of the receiver's stream
	Epoch      uint64 // the epoch that Offset belongs to
	CommitInfo string // which replicas must acknowledge writes and how far they have, encoded by CommitInfo.String
	Backup     string // encoded by Stamps.String
}

// Here returns the replication ID, offset and related state at the current end of the stream.
func (s *Stream) Here() Cut {
	p := s.ResumePoint()
	return Cut{ID: p.ID, Offset: p.Offset, DB: p.DB, Epoch: p.Epoch, CommitInfo: s.commits.String(), Backup: s.stamps.String()}
}

// Cut returns the current end of the stream as the position of a new snapshot, and makes everything
// before it visible to readers. On a master the next command is preceded by a SELECT, because the
// receiver of the snapshot has not seen the earlier one.
func (s *Stream) Cut() Cut {
	s.Activate()
	s.Publish()
	here := s.Here()
	if !s.relays {
		s.db = noDB
		s.stamps.renew()
	}
	return here
}
