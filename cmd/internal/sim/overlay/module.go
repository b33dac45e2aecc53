package overlay

// moduleEdits disable the functions that files in testdata/module replace. They need exec, signals or Unix sockets.
var moduleEdits = []Edit{
	{File: "cmd/internal/child/child.go", Old: "Spawner) start(", New: "Spawner) _("},
	{File: "cmd/internal/child/child.go", Old: "Process) Signal(", New: "Process) _("},
	{File: "cmd/internal/restore/restore.go", Old: "signal.Notify(j.brokenPipe, syscall.SIGPIPE)", New: "_ = syscall.SIGPIPE"},
	{File: "cmd/internal/reload/listen.go", Old: "func Listen(", New: "func _("},
	{File: "cmd/internal/addressagent/socket.go", Old: "func Listen(", New: "func _("},

	// A global variable that must differ between processes.
	{File: "proxy/internal/link/link.go", Old: "(processID,", New: "(simulatedProcessID(),"},

	// For Cache.Compare.
	{File: "backend/internal/repl/replycache/cache.go", Old: "type link struct {", New: "type link struct { wrote uint64"},
	prologue("backend/internal/repl/replycache/cache.go", "(l *link) put", "l.wrote = r.Seq"),

	// For Node.MayHaveMissedReceipt and replycache.Ended.
	{File: "backend/receipts.go", Old: "n.links.announce(", New: "n.noteTaken(receipts); n.links.announce("},
	prologue("proxy/internal/engine/receipts.go", "newReceipt", "noteLink(qc)"),

	// For netio.Knobs.
	variable("backend/internal/repl/replycache/cache.go", "maxLinks"),
	variable("backend/internal/repl/replycache/cache.go", "maxBytes"),
	variable("proxy/internal/engine/receipts.go", "receiptBytes"),
	{File: "proxy/internal/engine/receipts.go", Old: "receiptBytes/256", New: "receiptBytes/receiptLinks"},
	variable("proxy/internal/engine/bundles.go", "joinAfter"),
	variable("proxy/internal/engine/bundles.go", "minBundled"),
	variable("proxy/internal/engine/bundles.go", "busyWishes"),
	variable("backend/netio/bundle.go", "MaxBundled"),
	{File: "backend/netio/bundle.go", Old: "b.joins++", New: "b.joins++; joins++"},
	prologue("backend/netio/bundle.go", "(b *Bundle) Data", "if bundleBreaks > 0 || oneIn(bundleEndsEvery) { bundleBreaks--; b.conn.Close() }"),
	prologue("backend/netio/bundle.go", "(c *Conn) receivedBundled", "if !c.dialled && oneIn(memberEndsEvery) { c.loop.Post(c.Close) }"),
	prologue("backend/netio/bundle.go", "NewBundle", "c.markSocket()"),
	{File: "backend/batch.go", Old: "n.timing.clock > until", New: "n.timing.clock > until || s.batch.replies > 0 && oneIn(batchLength)"},
	prologue("backend/idlelinks.go", "(s *session) becomeClient", "if oneIn(fullEvery) { s.node.links.closeOldestIdle() }"),

	// For reads that take time.
	prologue("backend/internal/commands/key.go", "keys", "linger(c)"),

	// For copies.Observer.
	observed("round.go", "(r *round) hash", "defer r.observeHash(c)"),
	observed("comparison.go", "(k *comparison) conclude", "defer k.m.Own.observeVerdict()"),
	observed("repair.go", "(r *repair) begin", "Observed.Repairing(c.Addr(), o.Round)"),
	observed("copy.go", "(c *Copy) Resynced", "Observed.Resynced(c.Addr(), c.repair.resyncIn != 0)"),
	observed("copy.go", "(c *Copy) NoteChange", "defer c.observeChange()"),
	{File: copiesDir + "comparison.go", Old: "return digests, nil", New: "if Observed != nil { k.observeRound() }; return digests, nil"},
	{File: copiesDir + "status.go", Old: "s.Conditions.Problemf(protocol.KindCopiesDiffer", New: "s.alarmf(protocol.KindCopiesDiffer"},

	// For Backlog.Extent.
	{File: "backend/internal/repl/backlog.go", Old: "type Backlog struct {", New: "type Backlog struct { origin uint64"},
	{File: "backend/internal/repl/backlog.go", Old: "Reset(pos uint64) {", New: "Reset(pos uint64) { b.origin = pos"},
}

const copiesDir = "backend/internal/group/copies/"

func observed(file, function, statement string) Edit {
	return prologue(copiesDir+file, function, "if Observed != nil { "+statement+" }")
}
