package aof

import (
	"bufio"
	"bytes"
	"io"
	"math"
	"slices"
	"strconv"

	"holdfast/backend/internal/repl"
	"holdfast/backend/resp"
)

// Unit is a part of the file that takes effect atomically: one command, the commands of a MULTI…EXEC,
// a PING with its payload, or a series of omitted messages, which has no commands. It is valid until the
// next one is read.
type Unit struct {
	Raw      []byte // the bytes in the file, without annotations
	Commands []Command
	DB       int    // database that is selected after these commands
	Selects  bool   // Raw has a SELECT, which Commands omits
	File     string // name of the file in the directory; "" for a standalone file
	Start    int64  // file offset at which the unit begins
	End      int64  // file offset just after these commands
	Omitted  uint64 // bytes of messages that the unit has in the replication stream, but not in Raw
	Belated  bool   // the unit stands for messages that the tally before it lacks, so the file is a copy (see finalPrefix)
	Stamp    int64  // Unix time in seconds at which the unit was written; 0 if unknown. It is valid only for writes.
}

// Writes reports whether u may change the data or the setup.
func (u *Unit) Writes() bool { return slices.ContainsFunc(u.Commands, Command.Writes) }

// Size returns the length of u in the replication stream.
func (u *Unit) Size() uint64 { return uint64(len(u.Raw)) + u.Omitted }

// Command is one command read from the file, with the number of the database that it runs on.
type Command struct {
	DB   int
	Args [][]byte
}

// Record returns the payload of a PING, which is how the replication stream carries records, or nil for
// any other command.
func (c Command) Record() []byte {
	if len(c.Args) != 2 || !bytes.EqualFold(c.Args[0], []byte("ping")) {
		return nil
	}
	return c.Args[1]
}

// Setup returns the content of a record that changes scripts, users or settings.
func (c Command) Setup() (content []byte, ok bool) { return repl.SetupContent(c.Record()) }

// Writes reports whether c may change the data or the setup. Heartbeats, messages and other records do not.
func (c Command) Writes() bool { return writes(c.Args[0], c.Record()) }

func writes(name, payload []byte) bool {
	if bytes.EqualFold(name, []byte("ping")) {
		_, ok := repl.SetupContent(payload)
		return ok
	}
	return !repl.IsMessage(name) && !bytes.EqualFold(name, []byte("replconf"))
}

// Annotation is a line that begins with #. It is not a command; readers skip annotations that they do
// not know. It is valid until the next read.
type Annotation []byte

const (
	maxLine  = 64 << 10 // maximum length in bytes of an annotation or a RESP header line
	keepUnit = 1 << 20  // largest read buffer, in bytes, that is kept for the next command
	believed = 1 << 20  // at most this many bytes are allocated before an argument is read, since its length header may be corrupt
)

// unitReader splits a file of commands into Units: single commands and whole transactions.
type unitReader struct {
	in    *bufio.Reader
	at    int64 // offset in the file
	good  int64 // file offset after the last complete command or transaction
	db    int
	raw   []byte
	args  []piece  // arguments of all commands in the current Unit, as index ranges in raw
	cmds  []member // commands in the current Unit, as index ranges in args
	unit  Unit
	words [][]byte
	until int64 // Unix time in seconds; nothing that was written later is read

	stream bool // the input is a replication stream, which has fillers of spaces, and from Redis empty lines

	// With file, a batch is verified before its units are returned. Without it, that happens at the trailer.
	file       *io.SectionReader
	closed     bool // the file was complete once, so its end cannot be torn
	unchecked  bool // headers and trailers are only skipped
	batch      batch
	afterBatch int64               // file offset after the last trailer
	shift      int64               // of the last header
	edited     func(at int64) bool // is told of an edit, and reports whether to continue
	torn       *Fault              // ends the reading at its offset Good
}

type piece struct{ from, to int }

type member struct{ db, from, to int }

func newUnitReader(in *bufio.Reader, at int64) *unitReader {
	return &unitReader{in: in, at: at, good: at, until: math.MaxInt64, edited: func(int64) bool { return false }}
}

// next reads the next command, transaction or annotation. It returns io.EOF at a clean end of the
// file, and a *Fault if the file is truncated, invalid or unreadable. All results are nil for a header or trailer.
func (r *unitReader) next() (*Unit, Annotation, error) {
	if r.torn != nil && r.at >= r.torn.Good {
		return nil, nil, r.torn
	}
	if r.batch.verified && r.at == r.batch.end && r.in.Buffered() >= trailerSize { // saves parsing the trailer again
		_, _ = r.in.Discard(trailerSize)
		r.at += trailerSize
		r.leaveBatch()
	}
	u, note, err := r.parse()
	if err == nil && r.at > r.batch.end {
		r.batch = batch{} // if it had no trailer, another writer has cut it and continued
	}
	if f, ok := err.(*Fault); ok && r.file != nil && !r.batch.verified && (!r.batch.open() || r.batch.start != f.Good) {
		err = r.diagnose(f, f.Good) // verify has done that for a fault of a whole batch
	}
	return u, note, err
}

func (r *unitReader) parse() (*Unit, Annotation, error) {
	r.raw, r.args, r.cmds = r.raw[:0], r.args[:0], r.cmds[:0]
	if cap(r.raw) > keepUnit {
		r.raw = nil
	}
	before, multi := r.db, false
	r.unit.Start, r.unit.Omitted, r.unit.Selects = r.at, 0, false
	for {
		first, err := r.in.Peek(1)
		switch {
		case err == io.EOF && !multi:
			return nil, nil, io.EOF
		case err != nil:
			return nil, nil, r.fault(err, r.at)
		case first[0] == '#':
			note, err := r.note()
			size, omits := note.omitted()
			r.unit.Omitted += size
			switch {
			case omits && !multi:
				return r.build(), nil, nil
			case err != nil || !multi:
				return nil, note, err
			}
			continue
		case r.stream && (first[0] == ' ' || first[0] == '\n' || first[0] == '\r'):
			_, _ = r.in.Discard(1) // cannot fail after Peek
			r.at++
			r.unit.Omitted++
			continue
		}
		from := len(r.raw)
		kind, err := r.command()
		if err != nil {
			r.db = before
			return nil, nil, err
		}
		r.batch.add(r.raw[from:])
		switch {
		case kind == isMulti && !multi:
			multi = true
		case kind == isMulti, kind == isExec && !multi:
			return nil, nil, r.fault(ErrFormat, r.at)
		case kind == isExec, !multi:
			r.good = r.at
			return r.build(), nil, nil
		}
	}
}

// note reads an annotation line. Outside a transaction, it also advances r.good, the offset at which
// the file can safely be truncated.
func (r *unitReader) note() (Annotation, error) {
	start := r.at
	line, err := r.line()
	if err != nil {
		return nil, err
	}
	if framing, err := r.frame(line, start); framing {
		return nil, err
	}
	r.batch.add(line)
	note := Annotation(bytes.TrimRight(line, "\r\n"))
	if note.broken() {
		return nil, r.badly(start)
	}
	if unix, ok := note.time(); ok && unix > r.until {
		return nil, &Late{At: r.good, Unix: unix}
	}
	r.unit.Stamp = note.stampAfter(r.unit.Stamp)
	if len(r.cmds) == 0 && len(r.raw) == 0 {
		r.good = r.at
	}
	return note, nil
}

type commandKind int

const (
	isOther commandKind = iota
	isSelect
	isMulti
	isExec
)

// command reads one command into r.raw, and returns whether it is SELECT, MULTI, EXEC or another
// command. For SELECT it also updates r.db.
func (r *unitReader) command() (commandKind, error) {
	start, from := r.at, len(r.args)
	count, err := r.count('*')
	if err != nil {
		return 0, err
	}
	if count < 1 || count > resp.MaxArgs {
		return 0, r.badly(start)
	}
	for range count {
		if err := r.bulk(); err != nil {
			return 0, err
		}
	}
	args := r.args[from:]
	kind := isOther
	switch name := r.raw[args[0].from:args[0].to]; {
	case len(args) == 2 && bytes.EqualFold(name, []byte("select")):
		db, err := strconv.Atoi(string(r.raw[args[1].from:args[1].to]))
		if err != nil || db < 0 {
			return 0, r.badly(start)
		}
		r.db, r.unit.Selects, kind = db, true, isSelect
	case len(args) == 1 && bytes.EqualFold(name, []byte("multi")):
		kind = isMulti
	case len(args) == 1 && bytes.EqualFold(name, []byte("exec")):
		kind = isExec
	}
	if kind == isOther {
		r.cmds = append(r.cmds, member{r.db, from, len(r.args)})
	} else {
		r.args = r.args[:from]
	}
	return kind, nil
}

// count reads a RESP header line that starts with the byte mark ('*' or '$'), and returns the number
// in it.
func (r *unitReader) count(mark byte) (int64, error) {
	start := r.at
	line, err := r.line()
	if err != nil {
		return 0, err
	}
	r.raw = append(r.raw, line...)
	digits := line[1:]
	for n := len(digits); n > 0 && (digits[n-1] == '\n' || digits[n-1] == '\r'); n-- { // bytes.TrimRight is much slower
		digits = digits[:n-1]
	}
	n, err := strconv.Atoi(string(digits))
	if line[0] != mark || err != nil {
		return 0, r.badly(start)
	}
	return int64(n), nil
}

// bulk reads one argument.
func (r *unitReader) bulk() error {
	start := r.at
	size, err := r.count('$')
	if err != nil {
		return err
	}
	if size < 0 || size > resp.MaxStored {
		return r.badly(start)
	}
	from := len(r.raw)
	for left := int(size) + 2; left > 0; {
		at, n := len(r.raw), min(left, believed)
		r.raw = append(r.raw, make([]byte, n)...)
		got, err := io.ReadFull(r.in, r.raw[at:])
		r.at += int64(got)
		if err != nil {
			return r.fault(err, r.at)
		}
		left -= n
	}
	r.args = append(r.args, piece{from, len(r.raw) - 2})
	if end := r.raw[len(r.raw)-2:]; end[0] != '\r' || end[1] != '\n' {
		return r.badly(r.at - 2)
	}
	return nil
}

// line reads up to the next newline and returns the line with it. The line is valid until the next
// read.
func (r *unitReader) line() ([]byte, error) {
	start := r.at
	line, err := r.in.ReadSlice('\n')
	r.at += int64(len(line))
	switch {
	case err == bufio.ErrBufferFull || len(line) > maxLine:
		return nil, r.badly(start)
	case err == io.EOF && len(line) > 0 && !plausible(line):
		return nil, r.badly(start)
	case err != nil:
		return nil, r.fault(err, r.at)
	}
	return line, nil
}

// plausible reports whether the last bytes of a file may be the beginning of a line that was cut
// off.
func plausible(line []byte) bool {
	switch line[0] {
	case '#':
		return !bytes.Contains(line[:len(line)-1], []byte("\r"))
	case '*', '$':
		for _, c := range bytes.TrimSuffix(line[1:], []byte("\r")) {
			if c < '0' || c > '9' {
				return false
			}
		}
		return true
	}
	return false
}

func (r *unitReader) badly(at int64) error { return r.fault(ErrFormat, at) }

func (r *unitReader) fault(err error, at int64) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		err = ErrTruncated
	}
	return &Fault{Good: r.good, At: at, Err: err}
}

// build returns the commands just read as a Unit, reusing the memory of the previous Unit.
func (r *unitReader) build() *Unit {
	u := &r.unit
	*u = Unit{Raw: r.raw, Commands: u.Commands[:0], DB: r.db, Selects: u.Selects, File: u.File, Start: u.Start, End: r.at, Omitted: u.Omitted, Stamp: u.Stamp}
	r.words = r.words[:0]
	for _, p := range r.args {
		r.words = append(r.words, r.raw[p.from:p.to:p.to])
	}
	for _, c := range r.cmds {
		u.Commands = append(u.Commands, Command{DB: c.db, Args: r.words[c.from:c.to:c.to]})
	}
	return u
}
