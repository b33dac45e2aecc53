package backend

import (
	"strconv"
	"strings"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
)

var saveRows = []row{
	{"save", save},
	{"bgsave", backgroundSave},
	{"lastsave", func(s *session, x *commands.Ctx) { x.Int(s.node.saves.Last().Unix()) }},
}

// save implements SAVE. The client waits until the file is written; other clients do not.
func save(s *session, x *commands.Ctx) {
	n := s.node
	if n.saves.Busy() {
		x.Err("ERR Background save already in progress")
		return
	}
	n.saves.Reserve()
	n.blocking.waitFor(s, nil, func(func() bool) []byte {
		if err := n.saves.Save(n.Tasks.Context(), false); err != nil {
			return []byte("-ERR\r\n")
		}
		return okReply
	})
}

func backgroundSave(s *session, x *commands.Ctx) {
	n := s.node
	schedule := len(x.Args) == 2 && strings.EqualFold(string(x.Args[1]), "schedule")
	switch {
	case len(x.Args) == 3 && strings.EqualFold(string(x.Args[1]), "backup"):
		saveToBackup(n, x)
	case len(x.Args) > 1 && !schedule:
		x.Err(errSyntax)
	case n.saves.Busy() && schedule:
		n.saves.Schedule()
		x.Simple("Background saving scheduled")
	case n.saves.Busy():
		x.Err("ERR Background save already in progress")
	default:
		n.saves.SaveInBackground()
		x.Simple("Background saving started")
	}
}

// saveToBackup implements BGSAVE BACKUP offset, which `holdfast backup now` repeats until the reply is a string.
func saveToBackup(n *Node, x *commands.Ctx) {
	if offset, err := strconv.ParseUint(string(x.Args[2]), 10, 64); err != nil {
		x.Err(errSyntax)
	} else if again, stored, err := n.backup.SnapshotAfter(offset); err != nil {
		x.Err(err.Error())
	} else if stored == "" {
		x.Int(int64(again))
	} else {
		x.Simple(stored)
	}
}

var aofRows = []row{
	{"bgrewriteaof", rewriteLog},
	{"waitaof", waitLog},
}

func rewriteLog(s *session, x *commands.Ctx) {
	n := s.node
	switch {
	case n.Fitness.Damaged():
		x.Err("ERR this node's files are damaged, and must not be rewritten; see holdfast status")
	case n.aof.Rewriting():
		x.Err("ERR Background append only file rewriting already in progress")
	case n.saves.Busy() || !x.CanWait:
		n.aof.ScheduleRewrite()
		x.Simple("Background append only file rewriting scheduled")
	default:
		n.aof.RewriteInBackground()
		x.Simple("Background append only file rewriting started")
	}
}

// synced is called after an fsync of the AOF. It sends the replies and acknowledgements that were waiting
// for it.
func (n *Node) synced() {
	n.gate.onAckProgress()
	if link := n.upstream.Link(); link != nil && n.Config().WriteAcksDurable {
		n.gate.announceSoon()
		link.AckNow()
	}
}

func aofErrorText(err error) string { return "MISCONF Errors writing to the AOF file: " + err.Error() }

// slowPause is how long writes are paused each time the periodic check (cron) finds that the
// append-only file is lagging. It exceeds one second so that the pause lasts until the next check even
// with the lowest hz setting.
const slowPause = 1100 * time.Millisecond

// pauseForDisk pauses writes while the disk cannot keep up with them. A replica of a group gives up a
// file that it cannot write instead, because write-acks would be lowered if it stopped acknowledging. The
// engine lock is held.
func (n *Node) pauseForDisk() {
	if n.aof.Lagging() && n.aof.Err() != nil && n.Role.Managed && !n.Unit.Leads && !n.Loading.Load() && !n.Config().WriteAcksDurable {
		n.aof.StartOver()
	}
	if n.aof.Lagging() {
		n.pause.begin(n.Now + slowPause.Milliseconds())
	}
}

var flushAllID = command.Lookup([]byte("flushall")).ID

var flushRows = []row{{"flushall", flushAll}}

// flushAll implements FLUSHALL. If there are save points, the client waits until an empty snapshot has
// replaced the old snapshot, which would otherwise bring back the flushed data after a crash (Redis:
// db.c, flushAllDataAndResetRDB).
func flushAll(s *session, x *commands.Ctx) {
	n, at := s.node, len(x.Out)
	n.commands.handlers[flushAllID].data(x) // look the handler up by ID, because the command may have been renamed
	n.propagate(x)
	switch {
	case x.Dirty() == 0 || len(n.Config().Save) == 0 || n.Loading.Load(): // the command was refused, or the node saves nothing
	case n.saves.Busy():
		n.saves.Schedule()
	case !x.CanWait:
		n.saves.SaveInBackground()
	default:
		x.Out = x.Out[:at]
		n.saves.Reserve()
		n.replyAfterSave(s, okReply)
	}
}

// replyAfterSave writes a snapshot and then sends the given reply to s, even if the snapshot failed.
// The reply also waits until enough replicas have acknowledged the session's last write.
func (n *Node) replyAfterSave(s *session, reply []byte) {
	w := &waiter{}
	s.waiting = w
	s.batch.replies--
	n.Tasks.Go(func() {
		_ = n.saves.Save(n.Tasks.Context(), false) // Saver.Save logs the error
		n.Mu.Lock()
		defer n.Mu.Unlock()
		if s.waiting == w {
			s.unblock()
			s.acknowledge(reply, s.lastWrite)
			s.conn.Loop().Post(s.resume)
		}
	})
}
