package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/resp"
)

const (
	databases = 4
	channel   = "news"
	leaseTime = time.Second
)

// form is how a write is sent.
type form int

const (
	plain       form = iota // one command
	transaction             // MULTI and EXEC
	script                  // EVAL
)

const runAll = `local replies = {}
for i, command in ipairs(cjson.decode(ARGV[1])) do replies[i] = redis.call(unpack(command)) end
return replies`

// write is one atomic change. Its commands begin in database 0. A transaction or script first increments the
// counter, which tells its order among concurrent ones. A plain command or a flush is sent while nothing else is.
type write struct {
	form            form
	commands        [][]string
	renews, flushes bool
	restored        state // if not nil, the write stands for a restore that has left this state

	sent, acked time.Time // acked is zero if the outcome is unknown
	count       int64     // the counter after it
	renewals    int64     // the lease after it; 0 if unknown
}

func (w *write) concurrent() bool { return w.form != plain && !w.flushes }

func (w *write) applyTo(s state) {
	if s.apply(w.commands); w.restored != nil {
		clear(s)
		maps.Copy(s, w.restored)
	}
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// newWrite returns a write that changes a random database.
func newWrite(r *rand.Rand) *write {
	w := &write{form: pick(r, plain, transaction, script)}
	changes := 1
	if w.form != plain {
		w.add("INCRBY", counter.name, "1")
		changes += r.IntN(3)
		w.renews = r.IntN(4) == 0
	}
	if w.renews {
		end := fmt.Sprint(time.Now().Add(leaseTime).UnixMilli())
		w.add("INCRBY", lease.name, "1")
		w.add("PEXPIREAT", lease.name, end)
		w.add("SET", leaseEnd.name, end)
	}
	w.add("SELECT", strconv.Itoa(r.IntN(databases)))
	for range changes {
		w.add(randomCommand(r)...)
	}
	return w
}

// newFlush returns a write that empties one database or all.
func newFlush(r *rand.Rand) *write {
	w := &write{form: pick(r, plain, plain, transaction, script), flushes: true}
	if w.form != plain {
		w.add("INCRBY", counter.name, "1")
	}
	w.add("SELECT", strconv.Itoa(r.IntN(databases)))
	w.add(pick(r, []string{"FLUSHALL"}, []string{"FLUSHALL", "ASYNC"}, []string{"FLUSHDB"}, []string{"FLUSHDB", "ASYNC"})...)
	return w
}

func (w *write) add(command ...string) { w.commands = append(w.commands, command) }

// randomCommand prefers commands that show if they are replayed twice or in another order.
func randomCommand(r *rand.Rand) []string {
	n, member := strconv.Itoa(1+r.IntN(999)), pick(r, "a", "b", "c", "d")
	nextMonth := fmt.Sprint(time.Now().AddDate(0, 1, 0).UnixMilli())
	return pick(r, [][]string{
		{"INCRBY", "sum", n},
		{"INCRBY", "sum:" + member, n},
		{"PEXPIREAT", "sum:" + member, nextMonth},
		{"APPEND", "text:" + member, n + ","},
		{"SET", "text:" + member, "FLUSHALL"}, // only a command counts as a flush
		{"DEL", "text:" + member},
		{"RPUSH", "list", n},
		{"LPOP", "list"},
		{"XADD", "stream", "MAXLEN", "20", "*", "n", n},
		{"SADD", "set", member},
		{"SREM", "set", member},
		{"HINCRBY", "hash", member, n},
		{"ZINCRBY", "zset", n, member},
		{"SWAPDB", "2", "3"},
		{"PUBLISH", channel, n},
	}...)
}

func (w *write) requests() [][]string {
	all := [][]string{{"SELECT", "0"}}
	switch w.form {
	case transaction:
		return append(append(append(all, []string{"MULTI"}), w.commands...), []string{"EXEC"})
	case script:
		commands, _ := json.Marshal(w.commands)
		return append(all, []string{"EVAL", runAll, "0", string(commands)})
	}
	return w.commands
}

// send executes the write, and records when that happened and what the replies tell.
func (w *write) send(ctx context.Context, conn *client.Conn) (err error) {
	w.sent = time.Now()
	for _, request := range w.requests() {
		conn.Send(request...)
	}
	var reply resp.Value
	for err == nil && conn.Pending() > 0 {
		reply, err = conn.Receive(ctx)
	}
	for _, e := range reply.Elems {
		err = errors.Join(err, e.Err())
	}
	if err != nil {
		return fmt.Errorf("%v: %w", w.commands, err)
	}
	w.acked = time.Now()
	if w.form != plain {
		w.count = reply.Elems[0].Int
	}
	if w.renews {
		w.renewals = reply.Elems[1].Int
	}
	return nil
}
