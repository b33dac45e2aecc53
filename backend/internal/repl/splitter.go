package repl

import (
	"bytes"
	"fmt"
	"slices"

	"holdfast/backend/internal/repl/accesslog"
	"holdfast/backend/internal/repl/dataclock"
	"holdfast/backend/netio/bufpool"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// Sizes of the splitter's buffers.
const (
	readChunk   = 32 << 10 // minimum free space for a read
	firstBuffer = 64 << 10
	keepBuffer  = 256 << 10 // buffer size for a busy stream; a much larger buffer is returned to the pool after use
	maxSpans    = 64 << 10
	largeBuffer = 1 << 20 // a buffer above this size needs a free-memory check (splitter.demand), and grows in smaller steps
	bulkyArg    = 4 << 10 // average size of the arguments from which commands count as bulky

	// copiesOfUnit is how many copies of a command or transaction are in memory while a replica
	// applies it: one in the read buffer, one in the store and one in the backlog.
	copiesOfUnit = 3
)

// splitter parses a stream into batches of complete units. Its buffer begins at position base of the stream. The
// splitter remembers the commands of a unit that is not complete yet, so that it parses a large unit only once, however
// many reads bring it.
type splitter struct {
	maxUnit int // maximum size in bytes of one command or transaction
	demand  func(bytes int64) error
	base    uint64
	buf     []byte
	req     resp.Requests
	parsed  int // bytes of buf that are parsed
	whole   int // bytes of buf that form complete commands and transactions
	db      int // database selected at the end of buf[:parsed]
	wholeDB int // database selected at the end of buf[:whole]
	multi   bool
	cmds    []raw // commands among the parsed bytes
	ready   int   // number of cmds that can be applied, as they are not part of an unfinished transaction
	spans   []span
	mark    span // location in buf of the metadata that names the proxy request behind the write being parsed, if any (see Command.Mark)
	replies span // the same for Command.Replies
	epochs  []EpochMark
	commits []CommitRecord
	setups  []SetupRecord
	orders  []Order
	stamps  []stampEvent
	getack  bool
	skipped bool
	acked   uint64
	clock   dataclock.Reading
	busy    bool // a read has filled buf completely, so makeRoom grows buf toward window
	bulky   bool // the last commands had large values, of which several fit into largeBuffer
	batch   Batch
	args    [][]byte // backing array for the Args of the batch's commands

	messageEnd, fillerEnd uint64 // stream offsets after the last message and the last filler that were parsed

	receipts []protocol.Receipt // for the next batch

	unitSetups [][]byte // the hf:setup records of the unit being parsed; they take effect at its end

	cutsAccesses bool                 // the input has messages that are no part of the stream (see capAccesses)
	accesses     []accesslog.Received // these messages, until the caller takes them

	writing  bool   // the unit being parsed is a write (see Stamps)
	writeEnd uint64 // stream offset after the last complete write
}

type span struct{ from, to int }

// raw is a parsed command. It holds offsets instead of slices, because splitter.buf may be
// reallocated.
type raw struct {
	db   int
	args span // range of splitter.spans that locates the arguments
	end  int  // offset in buf at which the command or its transaction ends
	mark span

	replies span
}

// window returns how many bytes of a busy stream to read at once, which bounds the time for which a batch holds the
// engine lock. Large values take little time per byte, and more of them can share a read and an acknowledgement.
func (s *splitter) window() int {
	if s.bulky {
		return largeBuffer
	}
	return keepBuffer
}

// makeRoom grows s.buf if necessary, so that it has room for at least readChunk more bytes, and for
// the rest of a command argument that has only partly arrived.
func (s *splitter) makeRoom() error {
	missing, free := s.missing(), cap(s.buf)-len(s.buf)
	if free >= max(missing, readChunk) && (!s.busy || cap(s.buf) >= s.window()) {
		return nil
	}
	size := max(firstBuffer, min(2*cap(s.buf), largeBuffer), len(s.buf)+max(missing+readChunk, len(s.buf)/4))
	if size > largeBuffer && s.demand != nil {
		if err := s.demand(copiesOfUnit * int64(size)); err != nil {
			return fmt.Errorf("this replica lacks memory and cannot buffer the master's stream at offset %d: %w", s.base+uint64(s.whole), err)
		}
	}
	s.replaceBuffer(size, s.buf)
	return nil
}

// replaceBuffer switches to a new buffer of at least size bytes, copies the given bytes to its start,
// and returns the old buffer to the pool.
func (s *splitter) replaceBuffer(size int, keep []byte) {
	old := s.buf
	s.buf = append(bufpool.Get(size), keep...)
	clear(s.args[:cap(s.args)]) // these would keep the old buffer reachable
	clear(s.batch.Commands[:cap(s.batch.Commands)])
	s.batch.Raw = nil
	bufpool.Put(old)
}

// missing returns how many more bytes are needed to complete a command argument that has only partly
// arrived.
func (s *splitter) missing() int { return s.req.Missing(len(s.buf) - s.parsed) }

// space returns the part of s.buf to read into; the caller then passes the number of bytes read to
// s.filled. While a large argument is arriving, the slice ends shortly after that argument. This
// limits the leftover bytes that s.done must move to the front of the buffer after the command is
// applied.
func (s *splitter) space() []byte {
	size := s.window()
	if missing := s.missing(); missing >= size/2 || missing >= readChunk && !s.bulky {
		size = missing + readChunk
	}
	return s.buf[len(s.buf):min(len(s.buf)+size, cap(s.buf))]
}

func (s *splitter) filled(n int) {
	s.buf = s.buf[:len(s.buf)+n]
	s.busy = len(s.buf) == cap(s.buf)
}

// next parses the buffered input and returns the complete commands and transactions in it, or nil if
// there are none. After applying a batch, the caller must call s.done before calling next again.
func (s *splitter) next() (*Batch, error) {
	gap := 0 // bytes after s.parsed that were cut out; what follows them moves only once
	for s.parsed+gap < len(s.buf) {
		input := s.buf[s.parsed+gap:]
		if input[0] == ' ' { // part of a filler
			s.buf[s.parsed] = ' '
			s.parsed++
			continue
		}
		args, n, err := s.req.Next(input)
		if err != nil {
			return nil, fmt.Errorf("the master's stream at offset %d: %w", s.base+uint64(s.parsed), err)
		}
		if n == 0 {
			break
		}
		at := s.parsed
		if s.cutsAccesses && isAccesses(args) {
			s.accesses = append(s.accesses, accesslog.Copy(args[2]))
			gap += n
			continue
		}
		if gap > 0 {
			copy(s.buf[at:], input[:n])
			args, _, _ = s.req.Next(s.buf[at : at+n])
		}
		s.parsed += n
		if err := s.command(args, at); err != nil {
			return nil, fmt.Errorf("the master's stream at offset %d: %w", s.base+uint64(at), err)
		}
	}
	if gap > 0 {
		s.buf = append(s.buf[:s.parsed], s.buf[s.parsed+gap:]...)
	}
	if len(s.buf)-s.whole > s.maxUnit {
		return nil, fmt.Errorf("the master's stream at offset %d: a command or transaction exceeds %d bytes", s.base+uint64(s.whole), s.maxUnit)
	}
	if s.whole == 0 {
		return nil, nil
	}
	return s.deliver(), nil
}

// arrived returns the offset up to which the stream has arrived. It is valid after s.next.
func (s *splitter) arrived() uint64 {
	if s.cutsAccesses && accesslog.MayBeMessage(s.buf[s.parsed:]) {
		return s.base + uint64(s.parsed)
	}
	return s.base + uint64(len(s.buf))
}

// command processes the command args, which occupies s.buf[at:s.parsed].
func (s *splitter) command(args [][]byte, at int) error {
	kind, err := s.classify(args)
	if err != nil {
		return err
	}
	switch kind {
	case isMulti:
		s.multi = true
		return nil
	case isFiller:
		s.fillerEnd = s.base + uint64(s.parsed)
	case isSkipped:
		s.skipped = true
	case isMark:
		s.mark = s.spanOf(1, at)
		return nil
	case isReplies:
		s.replies = s.spanOf(1, at)
	case isReceived:
		s.receipts = append(s.receipts, ReceiptsOf(args[1])...)
	case isSelect:
		if s.writing = true; s.multi || s.mark.to > 0 {
			return nil
		}
	case isExec:
		s.multi = false
	case isEpoch:
		epoch, _, _ := ParseEpochPayload(args[1])
		s.epochs = append(s.epochs, EpochMark{Epoch: epoch, Start: s.base + uint64(s.parsed)})
		s.addCommitRecord(args[1], at)
		s.stamps = append(s.stamps, stampEvent{at: s.base + uint64(at), writeEnd: s.writeEnd, epoch: true})
	case isBackup:
		record, _ := ParseBackupRecord(args[1])
		s.stamps = append(s.stamps, stampEvent{at: s.base + uint64(at), writeEnd: s.writeEnd, record: record})
	case isCommitRecord:
		s.addCommitRecord(args[1], at)
	case isAcked:
		s.acked, _ = parseAcked(args[1])
	case isClock:
		s.clock = dataclock.Parse(string(args[1][len(clockPrefix):]))
	case isSetup:
		content, _ := SetupContent(args[1])
		s.unitSetups = append(s.unitSetups, bytes.Clone(content))
		s.writing = true
	case isCompare:
		s.orders = append(s.orders, Order{Before: s.ready, Content: bytes.Clone(args[1][len(comparePrefix):])})
	case isGetAck:
		s.getack = true
	case isCommand:
		if IsMessage(args[0]) {
			s.messageEnd = s.base + uint64(s.parsed)
		} else {
			s.writing = true
		}
		s.remember(args, at)
	}
	if !s.multi {
		s.endUnit()
	}
	return nil
}

// addCommitRecord parses the record in s.buf[at:s.parsed] and adds it to the next batch. A
// CommitRecord says which replicas must acknowledge writes, or up to which offset they have done so.
func (s *splitter) addCommitRecord(payload []byte, at int) {
	says, _ := ParseCommitRecord(payload)
	says.From, says.End = s.base+uint64(at), s.base+uint64(s.parsed)
	s.commits = append(s.commits, says)
}

func (s *splitter) remember(args [][]byte, at int) {
	from := len(s.spans)
	for i := range args {
		s.spans = append(s.spans, s.spanOf(i, at))
	}
	s.cmds = append(s.cmds, raw{db: s.db, args: span{from, len(s.spans)}})
}

func (s *splitter) spanOf(arg, at int) span {
	from, to := s.req.Span(arg)
	return span{at + from, at + to}
}

func (s *splitter) endUnit() {
	for i := s.ready; i < len(s.cmds); i++ {
		s.cmds[i].end, s.cmds[i].mark, s.cmds[i].replies = s.parsed, s.mark, s.replies
	}
	for _, content := range s.unitSetups {
		s.setups = append(s.setups, SetupRecord{Before: len(s.cmds), End: s.base + uint64(s.parsed), Content: content})
	}
	if len(s.unitSetups) > 0 && s.ready == len(s.cmds) && s.mark.to > 0 {
		s.setups[len(s.setups)-1].Mark = bytes.Clone(s.buf[s.mark.from:s.mark.to])
	}
	s.unitSetups = nil
	if s.writing {
		s.writing, s.writeEnd = false, s.base+uint64(s.parsed)
	}
	s.replies = span{}
	s.ready, s.whole, s.wholeDB, s.mark = len(s.cmds), s.parsed, s.db, span{}
}

// deliver builds a Batch from the complete commands and transactions in the buffer.
func (s *splitter) deliver() *Batch {
	b := &s.batch
	// Preallocate: a transaction may have millions of commands, and growing the slices incrementally
	// takes longer than applying them.
	*b = Batch{Raw: s.buf[:s.whole], From: s.base, Commands: slices.Grow(b.Commands[:0], s.ready),
		Epochs: s.epochs, CommitRecords: s.commits, Setups: s.setups, GetAck: s.getack, acked: s.acked, clock: s.clock, db: s.wholeDB,
		stamps: s.stamps, writeEnd: s.writeEnd, Filler: s.fillerEnd > s.base, messages: max(s.messageEnd, s.fillerEnd) > s.base}
	b.Receipts, s.receipts = s.receipts, nil
	b.Orders, s.orders = s.orders, nil
	b.LacksMessages, s.skipped = b.Filler || s.skipped, false
	s.args = slices.Grow(s.args[:0], len(s.spans))
	for _, c := range s.cmds[:s.ready] {
		from := len(s.args)
		for _, sp := range s.spans[c.args.from:c.args.to] {
			s.args = append(s.args, s.buf[sp.from:sp.to:sp.to])
		}
		cmd := Command{DB: c.db, Args: s.args[from:len(s.args):len(s.args)], End: s.base + uint64(c.end)}
		if c.mark.to > 0 {
			cmd.Mark = s.buf[c.mark.from:c.mark.to]
		}
		if c.replies.to > 0 {
			cmd.Replies = s.buf[c.replies.from+len(repliesPrefix) : c.replies.to]
		}
		b.Commands = append(b.Commands, cmd)
	}
	return b
}

// done discards the bytes of the last batch and moves the rest of buf to the front.
func (s *splitter) done() {
	cut := s.whole
	rest := s.buf[cut:]
	if s.ready > 0 {
		s.bulky = cut >= len(s.args)*bulkyArg && cut <= s.ready*(largeBuffer/2)
	}
	if cap(s.buf) >= 2*s.window() && len(rest) < keepBuffer/2 {
		s.replaceBuffer(keepBuffer, rest)
	} else {
		s.buf = s.buf[:copy(s.buf, rest)]
	}
	s.base += uint64(cut)
	s.parsed -= cut
	s.whole = 0
	s.forget(cut)
}

// forget discards the parsed commands of the last batch, and adjusts the offsets of the remaining
// ones. cut is the number of bytes that were removed from the front of buf.
func (s *splitter) forget(cut int) {
	used := len(s.spans)
	if s.ready < len(s.cmds) {
		used = s.cmds[s.ready].args.from
	}
	s.spans = s.spans[:copy(s.spans, s.spans[used:])]
	for i := range s.spans {
		s.spans[i].from -= cut
		s.spans[i].to -= cut
	}
	s.cmds = s.cmds[:copy(s.cmds, s.cmds[s.ready:])]
	for i := range s.cmds {
		s.cmds[i].args.from -= used
		s.cmds[i].args.to -= used
	}
	if s.mark.to > 0 {
		s.mark = span{s.mark.from - cut, s.mark.to - cut}
	}
	if s.replies.to > 0 {
		s.replies = span{s.replies.from - cut, s.replies.to - cut}
	}
	s.ready, s.epochs, s.commits, s.getack = 0, s.epochs[:0], s.commits[:0], false
	s.setups, s.stamps, s.acked, s.clock = nil, s.stamps[:0], 0, dataclock.Reading{}
	if len(s.spans) == 0 && cap(s.spans) > maxSpans {
		s.spans, s.cmds, s.args, s.batch.Commands = nil, nil, nil, nil
	}
}
