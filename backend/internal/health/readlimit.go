package health

import (
	"fmt"
	"sync/atomic"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/enginelock"
	"holdfast/backend/internal/role"
)

// ReadLimit ends a client's read that has run for busy-command-limit. Otherwise a client that retries one
// endless read would stop every node of a group. The rules:
//
//  1. Vitals measures the time, and marks the engine lock as overdue. The command sees that mark in its loops.
//  2. A transaction counts as one command. In a script, each command counts by itself.
//  3. Ending a read also ends the script or transaction around it, which must not act on a failed read.
//  4. So a read is not ended after its script or transaction has written. The node then counts as stuck.
//  5. Commands from the master's stream or from a file are never ended, because the data would diverge.
//  6. Nothing waits for a standalone node or a replica for reports, so they let every read finish.
//
// The engine lock is held, except for Wrote.
type ReadLimit struct {
	*engine.State
	count uint64 // of the reads that were ended

	// These fields describe the running script or transaction.
	wrote atomic.Bool
	ended string // the error with which one of its reads was ended
}

// Enforce implements commands.TimeLimit.
func (l *ReadLimit) Enforce(inScript bool) (refusal string) {
	refusal = l.end()
	if inScript || l.InExec {
		l.ended = refusal
	}
	return refusal
}

// Refusal returns the error for the remaining commands of a transaction that has run for too long, or "".
func (l *ReadLimit) Refusal() string {
	if l.ended == "" && l.Mu.IsOverdue() {
		l.ended = l.end()
	}
	return l.ended
}

// end returns the error that ends an overdue read, or "" if it must continue.
func (l *ReadLimit) end() (refusal string) {
	if !l.Mu.IsOverdue() || l.wrote.Load() || !l.Role.Managed || isForReports(l.State) {
		l.Mu.ClearOverdue()
		return ""
	}
	l.Mu.Begin(enginelock.Command) // freeing a partial result must not make the node count as stuck
	l.count++
	limit := l.Config().BusyCommandLimit
	l.Log.Warn("Ended a read that exceeded busy-command-limit; SLOWLOG GET names it", "limit", limit)
	return fmt.Sprintf("ERR the read was ended after busy-command-limit (%v), and has changed nothing. "+
		"Read less at a time, or use a replica for reports", limit)
}

// Count returns how many reads have been ended.
func (l *ReadLimit) Count() uint64 { return l.count }

// NoteWrite records that the running script or transaction has changed something.
func (l *ReadLimit) NoteWrite() {
	if !l.wrote.Load() { // a load is cheaper than a store
		l.wrote.Store(true)
	}
}

// Wrote reports whether the running script or transaction has changed something.
func (l *ReadLimit) Wrote() bool { return l.wrote.Load() }

// Reset is called when a transaction, or a script outside one, has ended.
func (l *ReadLimit) Reset() {
	l.ended = ""
	if l.wrote.Load() {
		l.wrote.Store(false)
	}
}

// isForReports reports whether the node is a replica that no write waits for, and that no proxy reads from.
func isForReports(s *engine.State) bool {
	cfg := s.Config()
	return cfg.ReplicaPriority == 0 && !cfg.ReplicaAnnounced && s.SharedRole.Load().Kind != role.Master
}
