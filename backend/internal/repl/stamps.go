package repl

import (
	"fmt"
	"math"
	"sort"
	"time"
)

// clockTolerance is the number of seconds by which a master's clock may be behind the last hf:backup record
// and still repeat that record's time. A larger difference means that a wrong clock was corrected.
const clockTolerance = 10

// Stamps writes and follows the hf:backup records of a Stream. Every node does so, because any node may be
// the next master and continue the backup. The rules:
//
//  1. A write is a unit that changes data or the setup, or has a SELECT. Messages, heartbeats and other records are
//     not writes. Every SELECT counts, because a node that has loaded a snapshot or a file cannot tell whether it
//     changes the database. If an Excerpt left it out, a restore would apply the next writes to the wrong one.
//  2. A master that backs up appends a record before its first write, and before the first write of each second.
//  3. A write is untimed if no record precedes it in its master's term. The backup cannot continue across it.
//  4. The backlog keeps the stream from the offset in the last record on (see retention).
//
// The engine lock is held.
type Stamps struct {
	s *Stream

	// Grouped reports whether sentinels decide the node's role. Without them no epoch record marks the
	// beginning of a term, so a new replication ID does.
	Grouped func() bool

	steady *int64 // the node's latest reading of a steady clock, in nanoseconds
	due    int64  // from this reading on, a write needs a new record; never if the node makes no backup
	second int64  // the Unix time at which due was set
	grown  func() // see Enable; nil if the node makes no backup

	records  []stamp // the records in the backlog, and the last one before it
	timed    bool    // the current term has a record
	writeEnd uint64  // the offset after the last write
	flushEnd uint64  // see FlushEnd
	flushing bool    // a flush has run, and its unit is not in the stream yet
	earliest uint64  // see Earliest
	uploaded uint64  // see Uploaded
	resets   uint64
}

// stamp describes one record.
type stamp struct {
	at       uint64    // the offset at which it begins; 0 if it precedes the snapshot that the node has loaded
	time     int64     // BackupRecord.Time
	seen     time.Time // when this node appended it
	writeEnd uint64    // the offset after the last write before it
}

const never = math.MaxInt64

// Stamps returns what the stream knows about the backup.
func (s *Stream) Stamps() *Stamps { return &s.stamps }

// Enable makes the node write records while it is a master. The node updates steady after each command, so
// that writes need not read a clock. grown is called at the first write of each second, and whenever the stream
// has grown by half a megabyte. It must not block.
func (p *Stamps) Enable(steady *int64, grown func()) { p.steady, p.grown, p.due = steady, grown, 0 }

// NoteTime passes on the Unix time at the beginning of a batch of commands. The clock may have been set.
func (p *Stamps) NoteTime(unix int64) {
	if unix != p.second {
		p.renew()
	}
}

// renew makes a record precede the next write.
func (p *Stamps) renew() {
	if p.grown != nil {
		p.due = 0
	}
}

// beforeWrite appends a record if one is due.
func (p *Stamps) beforeWrite() {
	if *p.steady >= p.due {
		p.Stamp()
	}
}

// Stamp appends a record with the current time.
func (p *Stamps) Stamp() {
	now := time.Now()
	p.second, p.due = now.Unix(), *p.steady+int64(time.Second)-int64(now.Nanosecond())
	p.append(p.Label(now))
	p.grown()
}

// Label returns the time that a record would have now.
func (p *Stamps) Label(now time.Time) int64 {
	if last := p.TimeAt(Everything); last-now.Unix() <= clockTolerance {
		return max(last, now.Unix())
	}
	return now.Unix()
}

// Announce appends a record that tells the replicas the uploaded offset. It repeats the last time.
func (p *Stamps) Announce() {
	if len(p.records) == 0 {
		p.Stamp()
		return
	}
	p.append(p.TimeAt(Everything))
}

func (p *Stamps) append(unix int64) {
	var payload [64]byte
	at, r := p.s.log.Written(), BackupRecord{unix, p.uploaded}
	p.s.appendRecord(r.AppendPayload(payload[:0]))
	p.noteRecord(at, r, time.Now())
}

// noteRecord takes note of the record that begins at the given offset.
func (p *Stamps) noteRecord(at uint64, r BackupRecord, seen time.Time) {
	p.timed = true
	p.records = append(p.records, stamp{at, r.Time, seen, p.writeEnd})
	p.SetUploaded(r.Uploaded)
	for first, _ := p.s.log.Window(); len(p.records) > 1 && p.records[1].at < first; {
		if p.uploaded > 0 && p.records[1].writeEnd > p.uploaded { // the oldest write that the backup lacks keeps its age
			p.records[1].seen = p.records[0].seen
		}
		p.records = p.records[1:]
	}
}

// seenBeforeStart converts the time of a record in a file to a time with a reading of the steady clock.
func seenBeforeStart(unix int64) time.Time {
	return time.Now().Add(-max(time.Since(time.Unix(unix, 0)), 0))
}

// NoteWrite takes note of a write that ends at the given offset, unless it is known already.
func (p *Stamps) NoteWrite(end uint64) {
	if end <= p.writeEnd {
		return
	}
	if p.writeEnd = end; !p.timed {
		p.earliest = max(p.earliest, end)
	}
	p.endFlush(end)
}

// NoteFlush takes note that the unit or batch that is being executed empties a database.
func (p *Stamps) NoteFlush() { p.flushing, p.flushEnd = true, p.writeEnd }

func (p *Stamps) endFlush(end uint64) {
	if p.flushing {
		p.flushing, p.flushEnd = false, end
	}
}

// FlushEnd returns an offset after which the stream has no FLUSHALL or FLUSHDB. Any write before the snapshot
// that the node has loaded may have been one.
func (p *Stamps) FlushEnd() uint64 { return p.flushEnd }

// noteTerm takes note that another master writes the stream from the given offset on.
func (p *Stamps) noteTerm(at uint64) {
	p.timed = false
	p.renew()
	p.s.log.limitBackup(at)
}

// stampEvent is an hf:backup record or an epoch record in a Batch.
type stampEvent struct {
	at       uint64 // the offset at which it begins
	writeEnd uint64 // the offset after the last write before it
	epoch    bool
	record   BackupRecord
}

// relay takes note of the records and writes in a batch.
func (p *Stamps) relay(b *Batch) {
	p.endFlush(max(b.writeEnd, p.writeEnd))
	for _, e := range b.stamps {
		if p.NoteWrite(e.writeEnd); e.epoch {
			p.noteTerm(e.at)
		} else {
			p.noteRecord(e.at, e.record, time.Now())
		}
	}
	p.NoteWrite(b.writeEnd)
}

// replay takes note of a record from the append-only file, which begins at the given offset.
func (p *Stamps) replay(payload []byte, at uint64) {
	if r, ok := ParseBackupRecord(payload); ok {
		p.noteRecord(at, r, seenBeforeStart(r.Time))
	} else if _, _, ok := ParseEpochPayload(payload); ok {
		p.noteTerm(at)
	} else if _, ok := SetupContent(payload); ok {
		p.NoteWrite(p.s.log.Written())
	}
}

// Uploaded returns the offset from which the backup needs the stream, or 0 if it needs none.
func (p *Stamps) Uploaded() uint64 { return p.uploaded }

// SetUploaded changes that offset on this node. The replicas learn it from the next record.
func (p *Stamps) SetUploaded(offset uint64) {
	p.uploaded = offset
	p.s.log.keepForBackup(offset)
}

// Earliest returns the lowest offset from which the backup may continue. The stream after it explains the
// node's data, and has no untimed write.
func (p *Stamps) Earliest() uint64 { return p.earliest }

// NoteUnrecorded takes note that the data has changed without the stream. Only a snapshot of this node can
// begin the backup again.
func (p *Stamps) NoteUnrecorded() { p.earliest = Everything }

// NoteSnapshot takes note that the backup begins again at the given offset.
func (p *Stamps) NoteSnapshot(offset uint64) { p.earliest = min(p.earliest, offset) }

// Resets returns how often the stream was replaced. Offsets from before and after cannot be compared.
func (p *Stamps) Resets() uint64 { return p.resets }

// WriteEnd returns the offset after the last write.
func (p *Stamps) WriteEnd() uint64 { return p.writeEnd }

// TimeAt returns the time of the last record before the given offset, or 0 if it is not known.
func (p *Stamps) TimeAt(offset uint64) int64 {
	if i := sort.Search(len(p.records), func(i int) bool { return p.records[i].at >= offset }); i > 0 {
		return p.records[i-1].time
	}
	return 0
}

// NextWrite locates the first write after the given offset. That write does not begin before the offset
// notBefore, and reached this node at most a second after seen. ok is false if there is none.
func (p *Stamps) NextWrite(after uint64) (notBefore uint64, seen time.Time, ok bool) {
	i := sort.Search(len(p.records), func(i int) bool { return p.records[i].writeEnd > after })
	switch {
	case p.writeEnd <= after:
		return 0, seen, false
	case i > 0:
		return p.records[i-1].at, p.records[i-1].seen, true
	case len(p.records) > 0:
		return 0, p.records[0].seen, true
	}
	return 0, seen, true
}

// reset forgets everything, because the stream begins anew at pos with data of unknown origin.
func (p *Stamps) reset(pos uint64) {
	p.records, p.timed, p.writeEnd, p.earliest = nil, false, pos, pos+1
	p.flushing, p.flushEnd = false, pos
	p.resets++
	p.SetUploaded(0)
	p.renew()
}

// StampsPrefix begins the record that has the result of String in a base file without a preamble.
const StampsPrefix = "hf:stamps:"

const stampsFormat = "%d %d %d %d %t"

// String encodes the state for a snapshot. It is empty if the stream has had no record.
func (p *Stamps) String() string {
	if len(p.records) == 0 {
		return ""
	}
	return fmt.Sprintf(stampsFormat, p.TimeAt(Everything), p.uploaded, p.writeEnd, p.earliest, p.timed)
}

// Restore sets the state from the text in a snapshot, after Stream.Reset. It ignores malformed text.
func (p *Stamps) Restore(text string) {
	var from Stamps
	var unix int64
	_, err := fmt.Sscanf(text, stampsFormat, &unix, &from.uploaded, &from.writeEnd, &from.earliest, &from.timed)
	if err != nil || from.writeEnd > p.writeEnd {
		return
	}
	// A write may follow a replica's snapshot without a new record. The second entry tells NextWrite that it begins after it.
	seen := seenBeforeStart(unix)
	p.records = []stamp{{time: unix, seen: seen}, {p.s.log.Written(), unix, seen, from.writeEnd}}
	p.writeEnd, p.flushEnd, p.earliest, p.timed = from.writeEnd, from.writeEnd, from.earliest, from.timed
	if p.SetUploaded(from.uploaded); !p.timed {
		p.s.log.limitBackup(p.s.log.Written())
	}
}
