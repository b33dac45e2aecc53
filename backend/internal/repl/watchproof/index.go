// Package watchproof tells from the replication stream whether a key may have changed since a position. It errs only
// toward "changed": a command counts for every key that it could write.
package watchproof

import (
	"bytes"
	"hash/maphash"
	"strconv"

	"holdfast/backend/command"
	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// maxScan limits the bytes of the stream that one question reads under the engine lock.
const maxScan = 8 << 20

// Index has the last change of each key in the end of the stream. After a change of master all watchers ask at once,
// and share one reading. The engine lock guards it.
type Index struct {
	Stream *repl.Stream
	Lookup func(args [][]byte) *command.Command // returns nil for an unknown command

	history  *repl.History // to which the offsets belong; nil while the index is empty
	from, to uint64        // the part of the stream that was read
	db       int           // selected at the end of that part
	changes  map[target]uint64
	unused   int // calls of Trim since the last use

	unrecorded protocol.Position
}

// target is what a command changes: a key, which is known by its hash, or else a whole database.
type target struct {
	db  int
	key uint64
}

var (
	everything = target{db: -1}
	seed       = maphash.MakeSeed()
)

// NoteUnrecorded is called when the data changes without the stream, which then proves nothing about earlier positions.
func (x *Index) NoteUnrecorded() { x.unrecorded = x.Stream.Position() }

// keptFor is how many calls of Trim an unused index outlasts. A busy proxy may pause while its watchers reconnect.
const keptFor = 10

// Trim runs once a second, and frees the index if nobody has used it lately.
func (x *Index) Trim() {
	if x.unused++; x.unused > keptFor {
		x.history, x.changes = nil, nil
	}
}

// Cover reports whether this node's history contains the mark, and if so, extends the index from there to the end.
func (x *Index) Cover(m protocol.WatchMark) bool {
	tail := x.Stream.Tail(m.Offset) // begins where the selected database is known
	if tail == nil {
		return false
	}
	defer tail.Close()
	history, end := x.Stream.History(), x.Stream.Offset()
	first, continues := tail.From, x.history == history && x.to >= tail.From && end-x.from <= 2*maxScan
	if continues { // the transactions of a crowd's first watchers may have pushed the others' marks out of the backlog
		first = min(first, x.from)
	}
	contained, _ := history.Match(repl.Request{ID: m.StreamID, Pos: m.Offset, Native: true, Epoch: m.Epoch}, first, end)
	if !contained || !x.unrecorded.Before(m.Position) || end-tail.From > maxScan {
		return false
	}
	if !continues {
		x.history, x.from, x.to, x.db, x.changes = history, tail.From, tail.From, tail.DB, map[target]uint64{}
	}
	x.read(tail.From, x.from, tail.DB)
	x.db = x.read(x.to, end, x.db)
	x.from, x.to, x.unused = min(x.from, tail.From), end, 0
	return true
}

// LastChange returns the offset after the last command in the index that may have changed the key, or 0.
func (x *Index) LastChange(db int, key []byte) uint64 {
	return max(x.changes[target{db, maphash.Bytes(seed, key)}], x.changes[target{db: db}], x.changes[everything])
}

// read adds a part of the stream that the backlog holds, and returns the database that is selected after it.
func (x *Index) read(from, to uint64, db int) int {
	if from >= to {
		return db
	}
	r := x.Stream.Backlog().Reader(from, nil)
	defer r.Close()
	pieces, _ := r.Peek(nil, to)
	var parser resp.Requests
	for rest := bytes.Join(pieces, nil); len(rest) > 0; {
		rest = bytes.TrimLeft(rest, " ") // a filler
		args, size, err := parser.Next(rest)
		if err != nil || len(args) == 0 {
			x.changes[everything] = x.Stream.Offset()
			return -1
		}
		rest = rest[size:]
		db = targets(x.Lookup(args), args, db, func(t target) { x.changes[t] = max(x.changes[t], to-uint64(len(rest))) })
	}
	return db
}

// targets visits what a command of the stream may change in db, which is negative if unknown. It returns the database
// of the next command.
func targets(c *command.Command, args [][]byte, db int, visit func(target)) int {
	key := func(db int, name []byte) {
		if db < 0 {
			visit(everything)
		}
		visit(target{db, maphash.Bytes(seed, name)})
	}
	switch {
	case c == nil, !c.ArityOK(len(args)), c.Name == "flushall", c.Name == "eval", c.Name == "evalsha", c.Name == "fcall":
		visit(everything)
	case c.Name == "select":
		return database(args[1])
	case c.Name == "flushdb":
		visit(target{db: db})
	case c.Name == "swapdb":
		visit(target{db: database(args[1])})
		visit(target{db: database(args[2])})
	case c.Name == "move":
		key(db, args[1])
		key(database(args[2]), args[1])
	case c.Name == "copy":
		into := db
		for i := 4; i < len(args); i++ {
			if bytes.EqualFold(args[i-1], []byte("db")) {
				into = database(args[i])
			}
		}
		key(into, args[2])
	default:
		c.Keys(args, func(i int, flags command.KeyFlags) {
			if flags&(command.KeyRO|command.NotKey) == 0 {
				key(db, args[i])
			}
		})
	}
	return db
}

// database parses a number that the master has accepted.
func database(arg []byte) int {
	db, _ := strconv.Atoi(string(arg))
	return db
}
