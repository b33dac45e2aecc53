package workload

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// instant is a time in nanoseconds since 1970.
type instant int64

const never instant = math.MaxInt64 / 2 // leaves room for additions

func instantOf(t time.Time) instant { return instant(t.UnixNano()) }

func (t instant) add(d time.Duration) instant { return t + instant(d) }

func (t instant) String() string { return time.Unix(0, int64(t)).UTC().Format("15:04:05.000000") }

// history is all that the clients have seen.
type history struct {
	operations  []*operation // in the order of sending
	connections []*connection
}

// connection is the record of one attempt to connect, and of what became of it.
type connection struct {
	name           string
	endpoint       string
	id             int // from CLIENT ID; 0 if that was not answered
	dialed, closed instant
	opened         instant // when the handshake ended
	greeted        instant // when the id arrived
	failure        error   // nil if the client closed it of its own accord

	subscription *operation // the confirmed SUBSCRIBE, if any
	messages     []message
	drained      bool // the subscriber has waited for all of the day's messages
}

// message is a message as a subscriber received it.
type message struct {
	channel, text string
	at            instant
}

// key names a key or a channel. It is zero for a request that has neither.
type key struct {
	use  feature
	db   int
	name string
}

// command is a command's name and arguments, with values in their short form.
type command []string

// operation is a command or a transaction on one key, and its reply.
type operation struct {
	key      key
	commands []command  // more than one in a transaction
	watch    *operation // of a transaction: its WATCH, if any
	basis    *operation // of a watched transaction: the GET after WATCH; of EVALSHA: the SCRIPT LOAD
	offer    *operation // of a commuter's BLPOP: the LPOP that looked for a job which it must not take, with the RPUSH as its basis

	conn        *connection
	sent, ended instant
	awaited     instant // when the replies before it had arrived
	reply       string  // as render returns it; empty if none arrived
}

func request(k key, words ...string) *operation {
	return &operation{key: k, commands: []command{words}}
}

func (o *operation) name() string { return o.commands[0][0] }

func (o *operation) isTransaction() bool { return len(o.commands) > 1 }

func (o *operation) isRead() bool {
	return !slices.ContainsFunc(o.commands, func(c command) bool { return c[0] != "GET" && c[0] != "LRANGE" && c[0] != "WATCH" })
}

// errorCode returns the first word of an error reply or, for a discarded transaction, that of the reason.
func (o *operation) errorCode() string {
	text, failed := strings.CutPrefix(o.reply, "-")
	if !failed {
		return ""
	}
	code, _, _ := strings.Cut(strings.TrimPrefix(text, "EXECABORT Transaction discarded because of: "), " ")
	return code
}

func (o *operation) timedOut() bool { return o.name() == "BLPOP" && o.reply == null }

func (o *operation) aborted() bool { return o.watch != nil && o.reply == null }

// answered reports whether the reply is the result of executing the request.
func (o *operation) answered() bool { return o.reply != "" && o.errorCode() == "" && !o.aborted() }

// applied reports whether the client knows that the request has taken effect.
func (o *operation) applied() bool { return o.answered() || o.errorCode() == "APPLIED" }

// inDoubt reports whether the client cannot tell if the request has taken effect.
func (o *operation) inDoubt() bool {
	return o.reply == "" || o.errorCode() == "UNKNOWN" || o.errorCode() == "NOACKS"
}

func (o *operation) mayHaveWritten() bool { return !o.isRead() && (o.applied() || o.inDoubt()) }

// passedMaster reports whether a master has acknowledged o as a write to a key.
func (o *operation) passedMaster() bool {
	return o.answered() && !o.isRead() && o.reply != null && o.key != key{} && o.key.use != subscriptions
}

func (o *operation) took() time.Duration { return time.Duration(o.ended - o.sent) }

func (o *operation) String() string {
	var parts []string
	for _, c := range o.commands {
		parts = append(parts, strings.Join(c, " "))
	}
	text, reply := strings.Join(parts, "; "), o.reply
	if o.isTransaction() {
		text = "MULTI; " + text + "; EXEC"
	}
	if reply == "" {
		reply = "no reply"
	}
	return fmt.Sprintf("%v to %v, %v: %s -> %s", o.sent, o.ended, o.conn, text, reply)
}

func (c *connection) String() string { return c.name + " at " + c.endpoint }

// sharesProxy reports whether one process serves both connections. Each counts its clients from a random 46-bit number.
func (c *connection) sharesProxy(other *connection) bool {
	return max(c.id-other.id, other.id-c.id) < 100_000
}

// isDirect reports whether a node serves the connection. Unlike a proxy, it counts its clients from 1.
func (c *connection) isDirect() bool { return 0 < c.id && c.id < 100_000 }

// byKey returns the keys in the order of their first use, and the operations on each.
func (h history) byKey() (keys []key, operations map[key][]*operation) {
	operations = map[key][]*operation{}
	for _, o := range h.operations {
		if o.key == (key{}) {
			continue
		}
		if operations[o.key] == nil {
			keys = append(keys, o.key)
		}
		operations[o.key] = append(operations[o.key], o)
	}
	return keys, operations
}
