package backend

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/script"
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// debugCopies runs the commands of a script under SCRIPT DEBUG YES, on copies of its keys. Redis runs
// such a script in a forked process, so the script must neither change the data nor block other
// clients:
//
//  1. The script runs on a goroutine of its own, with its own Lua state and its own store, without
//     the engine lock.
//  2. When a command of the script first names a key, the key is copied from the data. So the
//     script sees each key as it was at one moment, but not all keys at the same moment.
//  3. A command that looks at all keys, such as KEYS, copies the whole database, provided that it has at
//     most debugKeys keys.
//  4. Only the copies change: no real key is modified, nothing is replicated, and no message is
//     published. Commands that would affect the node in another way are refused.
type debugCopies struct {
	scriptHost
	console  *console
	debugger *script.Debugger
	store    *store.Store
	x        commands.Ctx
	options  commands.Options
	had      map[dbKey]struct{} // keys that were copied, or do not exist
	whole    []bool             // for each database, true if the debugger need not copy any more of its keys, as after copying all of them
	bytes    int                // total size of the copied keys
}

// Bounds of SCRIPT DEBUG YES.
const (
	debugSessions = 8         // concurrent debugging sessions
	debugKeys     = 10_000    // keys that one command may copy
	debugBytes    = 64 << 20  // bytes that one session may copy
	debugMemory   = 256 << 20 // maximum size, in bytes, of the store that holds one debugging session's copies of keys
)

// debugCopy debugs an EVAL against copies of its keys. The client blocks until the script ends.
func (n *Node) debugCopy(s *session, x *commands.Ctx, req script.Request) {
	own, err := n.newStore()
	switch {
	case err != nil:
		x.Err("ERR " + err.Error())
		return
	case n.debug.sessions >= debugSessions:
		own.Close()
		x.Err("ERR too many scripts are being debugged")
		return
	}
	n.debug.sessions++
	c := &console{s: s, news: make(chan struct{}, 1)}
	s.console = c
	s.waiting = new(waiter)
	s.batch.replies--
	h := n.debugHost(c, own)
	req.Args = copyWords(req.Args)
	req.Debug = h.debugger
	engine := script.New(n.features.RedisVersion())
	engine.AllowAll = n.scripts.AllowAll
	n.Log.Info("Debugging an eval on copies of its keys (SCRIPT DEBUG YES): the script cannot change the real data")
	n.Tasks.Go(func() {
		defer own.Close()
		reply := engine.Eval(h, req, nil)
		n.Mu.Lock()
		defer n.Mu.Unlock()
		n.Log.Info("Lua debugging session ended")
		n.debug.sessions--
		c.end(reply)
	})
}

func (n *Node) debugHost(c *console, own *store.Store) *debugCopies {
	h := &debugCopies{
		scriptHost: scriptHost{s: c.s, db: c.s.db, free: true},
		console:    c, debugger: n.scripts.debugger(nil),
		store: own, options: n.ctx.options,
		had: make(map[dbKey]struct{}), whole: make([]bool, own.Databases()),
	}
	h.debugger.Console, h.debugger.Discards = copyConsole{c}, true
	h.options.FieldExpiry = nil // the copies are not replicated
	own.SetNow(n.DataNow)
	h.x.Options, h.x.InScript, h.x.Now, h.x.User = &h.options, true, n.DataNow, c.s.user
	h.x.SetWarn(func(text string) { n.Log.Warn(text) })
	return h
}

// end replies to the client and closes its connection. The engine lock is held.
func (c *console) end(reply []byte) {
	s := c.s
	s.console = nil
	if s.waiting == nil { // the client has disconnected
		return
	}
	s.unblock()
	s.closing = true
	s.reply(reply, 0)
	s.conn.Loop().Post(func() {
		if !s.conn.Closed() {
			s.closeAfterReplies()
		}
	})
}

// copyConsole is the debugger's input and output under SCRIPT DEBUG YES, where the script runs on its
// own goroutine.
type copyConsole struct{ *console }

// Write sends a reply of the debugger to the client.
func (c copyConsole) Write(reply []byte) {
	n := c.s.node
	n.Mu.Lock()
	defer n.Mu.Unlock()
	c.s.push(reply)
}

// Read waits for input from the client.
func (c copyConsole) Read() ([]byte, bool) {
	n := c.s.node
	patience := time.NewTimer(debugIdleTimeout)
	defer patience.Stop()
	for {
		n.Mu.Lock()
		in, ok := c.take()
		gone := c.left
		n.Mu.Unlock()
		if ok || gone {
			return in, ok
		}
		select {
		case <-c.news:
		case <-n.Tasks.Context().Done():
			return nil, false
		case <-patience.C:
			return nil, false
		}
	}
}

// Find returns the command that args names, taking rename-command into account.
func (h *debugCopies) Find(args [][]byte) *command.Command {
	n := h.s.node
	n.Mu.Lock()
	defer n.Mu.Unlock()
	return h.scriptHost.Find(args)
}

// Refuses returns an error text if the script may not run a command, or "" after copying the command's
// keys. Beyond the usual checks, it refuses commands that cannot run on copies or would exceed the
// debugger's limits.
func (h *debugCopies) Refuses(c *command.Command, args [][]byte, readOnly bool) string {
	n := h.s.node
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if text := h.scriptHost.Refuses(c, args, readOnly); text != "" {
		return text
	}
	if c.Has(command.DenyOOM) && h.store.UsedMemory() > debugMemory {
		return oomText
	}
	return h.copyKeys(c, args)
}

// Refused does nothing, because the commands of a script under SCRIPT DEBUG YES are not counted in the
// node's statistics.
func (h *debugCopies) Refused(*command.Command, string) {}

// Allowed reports whether the user may run a command.
func (h *debugCopies) Allowed(args [][]byte) bool {
	n := h.s.node
	n.Mu.Lock()
	defer n.Mu.Unlock()
	return h.scriptHost.Allowed(args)
}

// SetRepl ignores redis.set_repl, because a script under SCRIPT DEBUG YES is never replicated.
func (h *debugCopies) SetRepl(bool, bool) {}

// Interrupt ends the script if its client is gone or the node stops.
func (h *debugCopies) Interrupt(time.Duration) {
	n := h.s.node
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if h.console.left || n.Tasks.Canceled() {
		h.debugger.Leave()
	}
}

// Call runs a command of the script being debugged, on the debugger's copy of the data. The earlier
// call of h.Refuses has already copied the command's keys.
func (h *debugCopies) Call(args [][]byte, proto int, _ bool) []byte {
	n, x := h.s.node, &h.x
	run := n.commands.lookupReal(args)
	h.wrote = h.wrote || run.cmd.Has(command.Write)
	x.Out, x.Proto = x.Out[:0], proto
	x.Begin(args)
	x.Store, x.DBNum, x.DB = h.store, h.db, h.store.DB(h.db)
	switch {
	case run.data != nil:
		run.data(x)
	case run.cmd.Name == "select":
		h.choose(args[1])
	case run.cmd.Name == "publish" || run.cmd.Name == "spublish":
		x.Int(0)
	default:
		n.Mu.Lock()
		defer n.Mu.Unlock()
		run.session(h.s, x)
	}
	return x.Out
}

// choose implements SELECT. Its effect ends with the script.
func (h *debugCopies) choose(word []byte) {
	switch db, ok := types.ParseInt(word); {
	case !ok:
		h.x.Err("ERR invalid DB index")
	case db < 0 || db >= int64(len(h.whole)):
		h.x.Err("ERR DB index is out of range")
	default:
		h.db = int(db)
		h.x.OK()
	}
}

// debugServerCommands lists the server commands that a script may call under SCRIPT DEBUG YES.
var debugServerCommands = []string{"command", "echo", "info", "lastsave", "lolwut", "ping", "publish", "select", "spublish", "time"}

// copyKeys copies the keys that a command needs, or returns why the command cannot run. The engine
// lock is held.
func (h *debugCopies) copyKeys(c *command.Command, args [][]byte) string {
	name := c.Name
	if c.Parent != nil {
		name = c.Parent.Name
	}
	run := &h.s.node.commands.handlers[c.ID]
	switch {
	case run.data == nil && !slices.Contains(debugServerCommands, name) && c.Name != "help", name == "swapdb":
		return "ERR " + strings.ToUpper(name) + " cannot be run on copies: debug it with SCRIPT DEBUG SYNC"
	case name == "flushall":
		for db := range h.whole {
			h.whole[db] = true
		}
	case name == "flushdb":
		h.whole[h.db] = true
	case name == "keys" || name == "scan" || name == "randomkey" || name == "dbsize" ||
		strings.HasPrefix(name, "sort") && slices.ContainsFunc(args, func(w []byte) bool { return bytes.IndexByte(w, '*') >= 0 }):
		return h.copyDatabase(h.db)
	}
	problem := ""
	c.Keys(args, func(i int, _ command.KeyFlags) {
		for db := range h.whole {
			if problem == "" && (db == h.db || name == "copy" || name == "move") {
				problem = h.copyKey(db, args[i])
			}
		}
	})
	return problem
}

// copyDatabase copies a whole database.
func (h *debugCopies) copyDatabase(db int) (problem string) {
	from := h.s.node.Store.DB(db)
	if h.whole[db] {
		return ""
	}
	if from.Len() > debugKeys {
		return "ERR the script looks at all keys, and these are more than " + strconv.Itoa(debugKeys) +
			": debug it with SCRIPT DEBUG SYNC"
	}
	var names [][]byte
	from.Each(func(key []byte, _ store.Type) bool {
		names = append(names, bytes.Clone(key))
		return true
	})
	for _, key := range names {
		if problem = h.copyKey(db, key); problem != "" {
			return problem
		}
	}
	h.whole[db] = true
	return ""
}

// copyKey copies a key into the debugger's private store, unless it was copied before. It returns an
// error text, or "" on success.
func (h *debugCopies) copyKey(db int, key []byte) string {
	id := dbKey{db, string(key)}
	if _, had := h.had[id]; had || h.whole[db] {
		return ""
	}
	from := h.s.node.Store.DB(db)
	v, ok := from.Look(key)
	if !ok {
		h.had[id] = struct{}{}
		return ""
	}
	size, _ := from.MemoryUsage(key, 5)
	if h.bytes+size > debugBytes {
		return "ERR the keys of the script are too large to be copied: debug it with SCRIPT DEBUG SYNC"
	}
	payload, err := rdb.AppendDump(nil, v)
	if err != nil {
		return "ERR " + err.Error()
	}
	h.had[id] = struct{}{}
	h.bytes += size
	expire, _ := from.ExpireOf(key)
	own, err := rdb.Undump(h.store, payload, rdb.Undumping{})
	if err == nil {
		err = own.Put(h.store.DB(db), key, expire)
	}
	if err != nil {
		return "ERR " + err.Error()
	}
	return ""
}
