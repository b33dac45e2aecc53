package repl

import (
	"strconv"

	"holdfast/backend/netio/bufpool"
	"holdfast/backend/resp"
)

const (
	largeArg = 2 << 10  // size in bytes from which referencing an argument is cheaper than copying it
	keepUnit = 64 << 10 // a buffer larger than this is returned to the pool instead of being reused
)

const (
	execCommand = "*1\r\n$4\r\nEXEC\r\n"
	pingCommand = "*1\r\n$4\r\nPING\r\n"
)

// openUnit collects commands that replicas must apply atomically (a unit). They cannot go directly
// into the backlog: whether they need MULTI and EXEC is known only after the last one, and metadata
// records may be appended to the backlog meanwhile.
type openUnit struct {
	text  []byte // the encoded commands, except for large arguments, which the loans field references to avoid a copy
	loans []loan
	count int // number of commands

	messages  bool // one of the commands publishes a message
	writes    bool // one of them changes data or the setup
	selectEnd int  // the length of text after its last SELECT; 0 if it has none
}

// loan is an argument that is referenced instead of copied, and its offset in openUnit.text.
type loan struct {
	at  int
	arg []byte
}

// add encodes a command. If borrow is true, large arguments are referenced instead of copied, and must
// not change until moveTo is called.
func (u *openUnit) add(args [][]byte, borrow bool) {
	u.count++
	for _, arg := range args {
		if len(arg) >= largeArg {
			u.addLarge(args, borrow)
			return
		}
	}
	u.text = resp.AppendRequest(u.text, args)
}

func (u *openUnit) addLarge(args [][]byte, borrow bool) {
	const framing = 16 // maximum RESP framing of an argument, in bytes
	u.text = resp.AppendArray(u.text, len(args))
	for _, arg := range args {
		if !borrow || len(arg) < largeArg {
			u.text = resp.AppendBulk(bufpool.Grow(u.text, len(arg)+framing), arg)
			continue
		}
		u.text = append(strconv.AppendInt(append(u.text, '$'), int64(len(arg)), 10), "\r\n"...)
		u.loans = append(u.loans, loan{len(u.text), arg})
		u.text = append(u.text, "\r\n"...)
	}
}

// moveTo appends the collected commands to the backlog, inside MULTI…EXEC if there are several, and
// resets u.
func (u *openUnit) moveTo(log *Backlog) {
	if u.count > 1 {
		log.AppendString("*1\r\n$5\r\nMULTI\r\n")
	}
	from := 0
	for _, l := range u.loans {
		log.Append(u.text[from:l.at])
		log.Append(l.arg)
		from = l.at
	}
	log.Append(u.text[from:])
	if u.count > 1 {
		log.AppendString(execCommand)
	}
	if cap(u.text) > keepUnit {
		bufpool.Put(u.text)
		u.text, u.loans = nil, nil
	}
	u.reset()
}

func (u *openUnit) reset() {
	clear(u.loans)
	u.text, u.loans, u.count, u.messages, u.writes, u.selectEnd = u.text[:0], u.loans[:0], 0, false, false, 0
}

func appendSelect(b []byte, db int) []byte {
	b = append(b, "*2\r\n$6\r\nSELECT\r\n"...)
	return resp.AppendBulkInt(b, int64(db))
}
