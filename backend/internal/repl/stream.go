package repl

import (
	"slices"
	"strconv"
	"sync/atomic"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// DefaultBacklog is the default of repl-backlog-size, bytes.
const DefaultBacklog = 1 << 20

// noDB makes the next command select its database.
const noDB = -1

// Stream is a node's replication history and its recent bytes. A master appends units of its own. A
// replica passes on its master's bytes verbatim, so an offset means the same all along a chain of
// replicas.
//
// The methods that change the stream, and ResumePoint, are called under the engine lock. History,
// Published and Wake may be called anywhere. The append methods allocate nothing but new chunks of
// the backlog.
type Stream struct {
	log     *Backlog
	hist    atomic.Pointer[History]
	active  atomic.Bool
	relays  bool   // the node follows a master, and must not add a SELECT of its own
	db      int    // database selected at the end of the stream; noDB: unknown
	unit    []byte // commands of the open unit
	count   int    // their number
	commits CommitInfo
	held    func() uint64 // offset up to which the data of a replica counts as held by it
	moved   func(replaced bool)
}

// NewStream returns an inactive stream. It records nothing and its offset does not move, so it
// costs a node without replicas nothing. size is repl-backlog-size in bytes.
func NewStream(size uint64) *Stream {
	s := &Stream{log: NewBacklog(size, 0), db: noDB, moved: func(bool) {}, held: func() uint64 { return Everything }}
	s.log.markUnitEnd(noDB)
	s.hist.Store(NewHistory(NewID(), 0, 0))
	return s
}

// OnMoved sets the function that is called, under the engine lock, when the history was replaced,
// or has got another id at the present offset.
func (s *Stream) OnMoved(f func(replaced bool)) { s.moved = f }

// SetHolder sets the incarnation under which the node may be a holder, and the function that
// returns up to which offset its data counts as held. That is called under the engine lock.
func (s *Stream) SetHolder(incarnation string, own func() uint64) {
	s.commits.incarnation, s.held = incarnation, own
}

// CommitInfo returns what the stream says about its own confirmation.
func (s *Stream) CommitInfo() *CommitInfo { return &s.commits }

// Readable returns the offset up to which a node that does not lead may show its data.
func (s *Stream) Readable() uint64 { return s.commits.Readable(s.held()) }

// RestoreCommitInfo takes the text that a snapshot has for CommitInfo. Call it after Reset. joined
// is true if the snapshot came from a master, which makes the node a replica.
func (s *Stream) RestoreCommitInfo(told string, joined bool) {
	s.commits.restore(told)
	s.commits.follows = joined
}

// Activate makes the stream record from now on. If it did not record yet, it gets a new id, because
// nobody can continue from what was not recorded (Redis does the same when it creates the backlog,
// in syncCommand).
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
	s.log.markUnitEnd(noDB)
	s.hist.Store(NewHistory(NewID(), s.hist.Load().DataEpoch(), pos))
}

// Active reports whether the stream records.
func (s *Stream) Active() bool { return s.active.Load() }

// Reset replaces the history after a full resync, or after loading from disk. The stream continues
// at pos with db selected, and records. All readers are dropped.
func (s *Stream) Reset(h *History, pos uint64, db int) {
	s.hist.Store(h)
	s.log.Reset(pos)
	s.log.markUnitEnd(db)
	s.db = db
	s.commits.restore("")
	s.active.Store(true)
	s.moved(true)
}

// Lead makes the node a master. The stream gets a new id; replicas that know the old one may
// continue up to here. The next command selects its database again.
func (s *Stream) Lead() {
	s.Activate()
	s.rename(NewID())
	s.relays, s.db = false, noDB
	s.commits.follows = false
	s.moved(false)
}

// rename gives the stream another id from here on. Replicas have to reconnect, and may continue,
// since they get nothing more under the old id.
func (s *Stream) rename(id string) {
	s.hist.Store(s.hist.Load().shift(id, s.log.Written()))
	s.log.Renamed()
}

// Follow makes the node a replica: from now on only Relay adds to the stream.
func (s *Stream) Follow() {
	s.Activate()
	s.relays = true
	s.db = max(s.db, 0)
}

// Continue takes the id with which a master has answered +CONTINUE. If the stream had another one,
// Continue returns true, and the node's own replicas must be disconnected to learn it.
func (s *Stream) Continue(id string) bool {
	h := s.hist.Load()
	s.commits.follows = true
	if id == "" || id == h.ID {
		return false
	}
	s.rename(id)
	s.moved(false)
	return true
}

// LearnFormerID notes how far the master's former id reaches. A replica that was behind at Continue
// has given up that id earlier than its master did, and as the next master it would refuse the members
// in between. master may be nil.
func (s *Stream) LearnFormerID(master *History) {
	if h := *s.hist.Load(); master != nil && master.ID == h.ID && !h.wasNamed(master.ID2, master.Second) {
		h.aliases = append(slices.Clone(h.aliases), alias{master.ID2, master.Second})
		s.hist.Store(&h)
	}
}

// Append adds a unit of one command on database db.
func (s *Stream) Append(db int, args [][]byte) {
	if !s.active.Load() {
		return
	}
	s.selectDB(db)
	s.append(args)
}

// Begin opens a unit. End appends it, unless nothing was added. Several commands get MULTI and EXEC
// around them, as in Redis (propagatePendingCommands).
func (s *Stream) Begin() { s.unit, s.count = s.unit[:0], 0 }

// Add adds a command to the open unit.
func (s *Stream) Add(db int, args [][]byte) {
	if !s.active.Load() {
		return
	}
	if db != s.db {
		s.unit = appendSelect(s.unit, db)
		s.db = db
	}
	s.unit = resp.AppendRequest(s.unit, args)
	s.count++
}

// Grown returns how many bytes it takes to add n more to the open unit: its buffer may have to move
// to a larger place, and the backlog gets a copy in the end.
func (s *Stream) Grown(n int) int64 {
	if !s.active.Load() || s.relays {
		return 0
	}
	size := int64(len(s.unit) + n)
	if size <= int64(cap(s.unit)) {
		return size
	}
	return size + size + size/4
}

// Mark adds a mark to the open unit if that has any command. The mark is the payload of a PING.
func (s *Stream) Mark(payload []byte) {
	if s.count > 0 {
		s.unit = append(s.unit, "*2\r\n$4\r\nPING\r\n"...)
		s.unit = resp.AppendBulk(s.unit, payload)
		s.count++
	}
}

// EpochAt returns the data epoch at an offset of b, which was not relayed yet.
func (s *Stream) EpochAt(b *Batch, pos uint64) uint64 {
	epoch := s.hist.Load().DataEpoch()
	for _, m := range b.Epochs {
		if m.Start <= pos {
			epoch = m.Epoch
		}
	}
	return epoch
}

// End appends the unit.
func (s *Stream) End() {
	if s.count > 1 {
		s.log.AppendString("*1\r\n$5\r\nMULTI\r\n")
	}
	if len(s.unit) > 0 { // INFO during a load must not write the offset, which the loader reads without the lock
		s.log.Append(s.unit)
	}
	if s.count > 1 {
		s.log.AppendString("*1\r\n$4\r\nEXEC\r\n")
	}
	s.count = 0
	if cap(s.unit) > maxChunk {
		s.unit = nil
	}
	s.unit = s.unit[:0]
}

// Ping appends a unit without effect: a keepalive (repl-ping-replica-period), or the record that a
// strong read waits for.
func (s *Stream) Ping() {
	if s.active.Load() {
		s.log.AppendString("*1\r\n$4\r\nPING\r\n")
	}
}

// GetAck asks every replica to acknowledge at once. Native replicas do so anyway.
func (s *Stream) GetAck() {
	if s.active.Load() {
		s.log.AppendString("*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n")
	}
}

// BeginEpoch appends the record that begins epoch under the master runID. It returns the offset
// just after the record.
func (s *Stream) BeginEpoch(epoch uint64, runID string) uint64 {
	s.appendRecord(AppendEpochPayload(nil, epoch, runID))
	s.hist.Store(s.hist.Load().enter(epoch, s.log.Written()))
	s.commits.apply(CommitRecord{Barrier: true}, 0)
	return s.log.Written()
}

// AnnounceHolders appends the record that these pairs have to confirm the stream from here on,
// unless the stream says so already.
func (s *Stream) AnnounceHolders(pairs []Holders) (appended bool) {
	if !s.active.Load() || s.commits.Matches(pairs) {
		return false
	}
	s.appendRecord(appendPairs([]byte(holdersPrefix), pairs))
	s.commits.apply(CommitRecord{Pairs: pairs}, 0)
	return true
}

// AnnounceConfirmed appends the record that the stream is confirmed up to pos. It leaves the record
// out if only such records were confirmed since the last one: otherwise each would lead to another.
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

// AnnounceSetup appends the record that clients have changed the setup of the group. content is as
// in AppendSetupPayload.
func (s *Stream) AnnounceSetup(content string) (appended bool) {
	if !s.active.Load() {
		return false
	}
	s.appendRecord(AppendSetupPayload(nil, content))
	return true
}

// appendRecord appends a record as the payload of a PING.
func (s *Stream) appendRecord(payload []byte) {
	var bulk [80]byte
	s.log.AppendString("*2\r\n$4\r\nPING\r\n")
	s.log.Append(resp.AppendBulk(bulk[:0], payload))
}

// Relay appends a batch from the master after it was applied.
func (s *Stream) Relay(b *Batch) {
	s.log.Append(b.Raw)
	s.db = b.db
	for _, m := range b.Epochs {
		s.hist.Store(s.hist.Load().enter(m.Epoch, m.Start))
	}
	for _, m := range b.CommitRecords {
		s.commits.apply(m, s.held())
	}
}

// Replay appends a unit that was read from a file. db is selected after it. records are the
// payloads of the PINGs in the unit.
func (s *Stream) Replay(raw []byte, db int, records ...[]byte) {
	from := s.log.Written()
	s.log.Append(raw)
	s.db = db
	s.Publish()
	for _, payload := range records {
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
	s.log.Publish()
	s.log.markUnitEnd(s.db)
}

// Wake makes the replicas' goroutines send what was published.
func (s *Stream) Wake() { s.log.Wake() }

// Offset returns the offset just after the last unit: master_repl_offset.
func (s *Stream) Offset() uint64 { return s.log.Written() }

// Position returns the end of the stream as a position in the group's history.
func (s *Stream) Position() protocol.Position {
	return protocol.Position{Epoch: s.History().DataEpoch(), Offset: s.Offset()}
}

// Published returns the offset up to which replicas may see the stream.
func (s *Stream) Published() uint64 { return s.log.End() }

// History returns the current history.
func (s *Stream) History() *History { return s.hist.Load() }

// Backlog returns the backlog, for INFO and CONFIG SET.
func (s *Stream) Backlog() *Backlog { return s.log }

// ResumePoint returns the point from which a Link asks its master to continue.
func (s *Stream) ResumePoint() ResumePoint {
	h := s.hist.Load()
	return ResumePoint{ID: h.ID, Offset: s.log.Written(), Epoch: h.DataEpoch(), DB: max(s.db, 0)}
}

// Cut is the point of the stream at which a snapshot is taken.
type Cut struct {
	ID         string
	Offset     uint64
	DB         int    // repl-stream-db: database that is selected at the beginning of the receiver's stream
	Epoch      uint64 // the data epoch
	CommitInfo string // CommitInfo as text
}

// Here returns the end of the stream.
func (s *Stream) Here() Cut {
	p := s.ResumePoint()
	return Cut{ID: p.ID, Offset: p.Offset, DB: p.DB, Epoch: p.Epoch, CommitInfo: s.commits.String()}
}

// Cut publishes the stream and returns its end. A master selects the database again after it,
// because the receiver of the snapshot does not know the earlier SELECT.
func (s *Stream) Cut() Cut {
	s.Activate()
	s.Publish()
	here := s.Here()
	if !s.relays {
		s.db = noDB
	}
	return here
}
