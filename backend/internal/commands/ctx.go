package commands

import (
	"sync/atomic"

	"holdfast/backend/acl"
	"holdfast/backend/internal/splice"
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
	"holdfast/backend/netio/bufpool"
	"holdfast/backend/resp"
)

// Handler runs one request.
type Handler func(c *Ctx)

// Row assigns a handler to the name of a command, such as "get", or "object|encoding" for a
// subcommand.
type Row struct {
	Name string
	Run  Handler
}

// Ctx holds the request, the reply buffer and everything else that a handler uses. The node owns it and
// reuses it for the next request.
type Ctx struct {
	Args  [][]byte // the whole request; valid only during the call
	Proto int      // RESP version of the reply: 2 or 3
	Now   int64    // Unix time in ms, the same for the whole transaction or script

	Store *store.Store
	DB    *store.DB // the session's database
	DBNum int

	// Options are shared by all contexts of a node. They are never nil.
	Options *Options
	Servers Servers // may be nil

	// CanWait is false if a blocking command must reply at once.
	CanWait bool
	// InScript is true if a script runs the request.
	InScript bool
	// Replaying is true if the request comes from a master or an AOF. The master has already executed
	// the request, so the handler applies it regardless of the local clock.
	Replaying bool
	// Unread is true if the reply will be discarded. A handler may then stop building a reply that
	// would exceed 1 MiB. The incomplete reply is padded to at least TooLong bytes.
	Unread bool

	// User is the client's ACL user, for permission checks that only the handler can make, such as for
	// SORT's patterns. Access to the command and its key arguments has already been checked.
	User *acl.User

	Out     []byte      // the reply buffer; when it is reallocated, the old buffer returns to the pool
	Splices splice.List // large values that are part of the reply but not copied into Out

	// Memory decides whether the request may allocate a large amount of memory. If Memory is nil, the
	// request has no limit. All limited requests of a node share one Memory.
	Memory *Memory
	// TimeLimit ends the request if it takes too long. If it is nil, the request has no limit.
	TimeLimit *TimeLimit

	overdue   *atomic.Bool // see Interrupted
	onlyReads bool         // the command has the flag Write, but this request changes nothing

	dirty   int
	refusal string    // error that replaces a reply that was cut short; "" if the reply is complete
	hll     types.HLL // a HyperLogLog that is being changed
	effects Effects
	wait    Wait
	limit   func() int64
	cut     func()
	log     func(text string)
	notify  func(class Class, event string, db int, key []byte)
	wake    func(db int, key []byte)

	warnedOfProducers bool // the log already says that XADD IDMP is not supported
}

// outOfRange is the error for the number of a database that does not exist.
const outOfRange = "ERR DB index is out of range"

// Wait describes what a blocked client waits for.
type Wait struct {
	Keys   [][]byte // keys to wait for, pointing into the request's arguments; nil if the client is not blocked
	Until  int64    // deadline as Unix time in ms; 0 means no timeout
	OnTime Null     // the reply on timeout

	// OrGone makes the blocked command run again also when one of Keys is deleted or changes its type.
	OrGone bool
}

// Null is the kind of null that a blocking command replies after its timeout.
type Null uint8

// RESP2 has two kinds of null; RESP3 has only one.
const (
	NullBulk Null = iota
	NullArray
)

// Begin prepares c for a request.
func (c *Ctx) Begin(args [][]byte) {
	c.Args = args
	c.dirty, c.refusal = 0, ""
	c.beginLimit()
	c.effects.reset()
	c.wait = Wait{}
}

// LetGo releases the buffers of large requests and replies.
func (c *Ctx) LetGo() {
	const keep = 64 << 10
	if cap(c.Out) > keep {
		bufpool.Put(c.Out)
		c.Out = nil
	}
	c.Args = nil
	c.effects.reset()
}

// SetNotify sets the function that gets keyspace events; nil drops them.
func (c *Ctx) SetNotify(f func(class Class, event string, db int, key []byte)) { c.notify = f }

// SetWake sets the function that makes clients blocked on a key retry their commands even though the
// key is unchanged. If f is nil, the clients keep waiting.
func (c *Ctx) SetWake(f func(db int, key []byte)) { c.wake = f }

// SetWarn sets the function that gets warnings for the log; nil drops them.
func (c *Ctx) SetWarn(f func(text string)) { c.log = f }

// SetReplyLimit sets the callbacks that enforce the client's output buffer limit. The first returns
// the limit in bytes, or 0 for no limit. The second closes the connection; a handler calls it after
// abandoning a reply that exceeds the limit.
func (c *Ctx) SetReplyLimit(limit func() int64, cut func()) { c.limit, c.cut = limit, cut }

// replyLimit returns the client's output buffer limit in bytes, above which the connection is closed,
// or 0 if there is no limit.
func (c *Ctx) replyLimit() int64 {
	if c.limit == nil {
		return 0
	}
	return c.limit()
}

func (c *Ctx) warn(text string) {
	if c.log != nil {
		c.log(text)
	}
}

// Dirty returns how many changes the request has made.
func (c *Ctx) Dirty() int { return c.dirty }

// Effects returns the commands to send to replicas and the AOF instead of the original request.
func (c *Ctx) Effects() *Effects { return &c.effects }

// Waiting returns what the client waits for. Keys is nil if it does not wait.
func (c *Ctx) Waiting() *Wait { return &c.wait }

// Changed counts n changes, as Redis's server.dirty does.
func (c *Ctx) Changed(n int) { c.dirty += n }

// Propagate adds a command to send to replicas and the AOF instead of the original request.
func (c *Ctx) Propagate(words ...[]byte) { c.effects.add(words, c.Args) }

// PropagateNothing keeps the request from being replicated even though it changed data.
func (c *Ctx) PropagateNothing() { c.effects.replace = true }

// Notify reports a keyspace event on a key of the session's database.
func (c *Ctx) Notify(class Class, event string, key []byte) {
	if c.notify != nil {
		c.notify(class, event, c.DBNum, key)
	}
}

// Block blocks the client until one of the keys changes or the deadline passes. The deadline is a Unix
// time in ms, or 0 for none. onTime is the kind of null to reply on timeout. If blocking is not
// allowed, as in MULTI, the client gets that null at once.
func (c *Ctx) Block(keys [][]byte, until int64, onTime Null) {
	if !c.CanWait {
		c.NullOf(onTime)
		return
	}
	c.wait = Wait{Keys: keys, Until: until, OnTime: onTime}
}

// BlockOrGone is like Block, but also wakes the client to retry its command when one of the keys is
// deleted or changes its type.
func (c *Ctx) BlockOrGone(keys [][]byte, until int64, onTime Null) {
	c.Block(keys, until, onTime)
	c.wait.OrGone = true
}

// wakeFor makes the clients blocked on key in the current database retry their commands.
func (c *Ctx) wakeFor(key []byte) {
	if c.wake != nil {
		c.wake(c.DBNum, key)
	}
}

// OK replies with OK.
func (c *Ctx) OK() { c.Out = append(c.Out, "+OK\r\n"...) }

// Err replies with an error; text begins with its code.
func (c *Ctx) Err(text string) { c.Out = resp.AppendError(c.Out, text) }

// Int replies with an integer.
func (c *Ctx) Int(v int64) { c.Out = resp.AppendInt(c.Out, v) }

// Flag replies with 1 or 0, in both protocols.
func (c *Ctx) Flag(v bool) {
	if v {
		c.Out = append(c.Out, ":1\r\n"...)
	} else {
		c.Out = append(c.Out, ":0\r\n"...)
	}
}

// Bulk replies with a bulk string.
func (c *Ctx) Bulk(b []byte) {
	if len(b)+aroundBulk > cap(c.Out)-len(c.Out) && !c.extend(len(b)) {
		return
	}
	c.Out = resp.AppendBulk(c.Out, b)
}

// BulkString replies with a bulk string.
func (c *Ctx) BulkString(s string) { c.Out = resp.AppendBulkString(c.Out, s) }

// BulkInt replies with an integer as a bulk string.
func (c *Ctx) BulkInt(v int64) { c.Out = resp.AppendBulkInt(c.Out, v) }

// Simple replies with a simple string.
func (c *Ctx) Simple(s string) { c.Out = resp.AppendSimple(c.Out, s) }

// Double replies with a floating-point number, formatted exactly as Redis formats it. Sorted set
// scores that are stored as text use the same format.
func (c *Ctx) Double(v float64) {
	var buf [types.MaxDoubleLen]byte
	text := types.AppendDouble(buf[:0], v)
	c.Out = resp.AppendDouble(c.Out, c.Proto, text)
}

// Null replies with a null bulk string.
func (c *Ctx) Null() { c.Out = resp.AppendNull(c.Out, c.Proto) }

// NullArray replies with a null array.
func (c *Ctx) NullArray() { c.Out = resp.AppendNullArray(c.Out, c.Proto) }

// NullOf replies with the null of the given kind.
func (c *Ctx) NullOf(n Null) {
	if n == NullArray {
		c.NullArray()
		return
	}
	c.Null()
}

// Array opens an array of n elements.
func (c *Ctx) Array(n int) { c.Out = resp.AppendArray(c.Out, n) }

// Strings replies with an array of bulk strings.
func (c *Ctx) Strings(all []string) {
	c.Array(len(all))
	for _, s := range all {
		c.BulkString(s)
	}
}

// Map opens a map of n pairs, in RESP2 an array of 2n elements.
func (c *Ctx) Map(n int) { c.Out = resp.AppendMap(c.Out, c.Proto, n) }

// Set opens a set of n elements, in RESP2 an array.
func (c *Ctx) Set(n int) { c.Out = resp.AppendSet(c.Out, c.Proto, n) }
