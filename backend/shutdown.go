package backend

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/member"
	"holdfast/backend/internal/repl"
	"holdfast/backend/resp"
)

// shutdownOptions has the options of a shutdown.
type shutdownOptions struct {
	save         bool // write the snapshot file
	skipReplicas bool // do not wait for slow replicas
	force        bool // end even if the file cannot be written
	closeFirst   bool // close all connections before the file is written
}

var (
	errEnding  = errors.New("the node is shutting down")
	errAborted = errors.New("the shutdown was aborted")
	// An append-only file that was just switched on and still lacks its base has
	// nothing of the data.
	errFirstLog = errors.New("the append-only file is not complete yet")
)

// shutdownState is the state of a shutdown.
type shutdownState struct {
	mu         sync.Mutex                      // held while a shutdown is attempted
	attempt    atomic.Pointer[shutdownAttempt] // in progress, or successful; nil: there is none
	signalled  atomic.Bool                     // a signal has begun a shutdown that is not called off
	waitsUntil atomic.Int64                    // unix ms until which the shutdown waits for replicas; 0: it does not

	// The engine lock guards the rest.
	stopped bool   // nothing is executed any more
	abort   func() // for SHUTDOWN ABORT; nil while there is nothing to abort
}

// Signal handles SIGINT and SIGTERM: it begins the shutdown with the options of shutdown-on-sigint
// or shutdown-on-sigterm, and returns at once. Run returns when the node has ended. The node goes
// on if its file cannot be written, or after SHUTDOWN ABORT. A second SIGINT, or any signal while
// the data is loaded, ends the node without saving (server.c, sigShutdownHandler).
func (n *Node) Signal(sig os.Signal) {
	cfg := n.cfg()
	name, words := "SIGTERM", cfg.ShutdownOnSigterm
	if sig == os.Interrupt {
		name, words = "SIGINT", cfg.ShutdownOnSigint
	}
	switch {
	case !n.life.started.Load(), n.loading.Load():
		n.log.Warn("Received shutdown signal during loading, exiting now.")
		n.life.halt()
		return
	case n.shutdown.signalled.Swap(true):
		if sig == os.Interrupt {
			n.log.Warn("You insist... exiting now.")
			n.life.halt()
		}
		return
	}
	n.log.Warn("Received " + name + " scheduling shutdown...")
	n.life.background(func() {
		defer n.shutdown.signalled.Store(false)
		resume := n.endScripts()
		if ended, _ := n.endNode(n.onSignal(words)); ended {
			n.life.halt()
		}
		resume()
	})
}

// onSignal returns the options of a shutdown by a signal. A node of a group ends in any case, and
// closes its connections first, so that the others notice at once.
func (n *Node) onSignal(words []string) shutdownOptions {
	managed := n.roleSnapshot.Load().managed
	m := shutdownOptions{save: len(n.cfg().Save) > 0, closeFirst: managed, force: managed}
	for _, word := range words {
		m.set(word)
	}
	return m
}

func (m *shutdownOptions) set(word string) (known bool) {
	switch strings.ToLower(word) {
	case "save":
		m.save = true
	case "nosave":
		m.save = false
	case "now":
		m.skipReplicas = true
	case "force":
		m.force = true
	case "default":
	default:
		return false
	}
	return true
}

// shutdown carries out SHUTDOWN. The client gets a reply only if that fails.
func shutdown(s *session, x *commands.Ctx) {
	n := s.node
	// In a group the connections are closed first, so that the others notice the end of
	// their master before the file is written.
	m := shutdownOptions{save: len(n.cfg().Save) > 0, closeFirst: n.role.managed}
	var words []string
	for _, option := range x.Args[1:] {
		words = append(words, strings.ToLower(string(option)))
	}
	abort := slices.Contains(words, "abort")
	for _, word := range words {
		if !m.set(word) && !abort {
			x.Err(errSyntax)
			return
		}
	}
	switch {
	case abort && len(words) > 1, slices.Contains(words, "save") && slices.Contains(words, "nosave"):
		x.Err(errSyntax)
	case abort && n.shutdown.abort == nil:
		x.Err("ERR No shutdown in progress.")
	case abort:
		n.shutdown.abort()
		x.OK()
	case n.mu.Yielded() && !slices.Contains(words, "nosave"):
		what, _ := n.scripts.Running()
		x.Err(what.Kind.Busy())
	default:
		n.log.Warn("User requested shutdown...")
		if n.mu.Yielded() {
			m.skipReplicas = true
			n.abandonScript()
		}
		n.waitFor(s, nil, func(func() bool) []byte {
			if ended, _ := n.endNode(m); !ended {
				return resp.AppendError(nil, "ERR Errors trying to SHUTDOWN. Check logs.")
			}
			n.life.halt()
			return nil
		})
	}
}

// shutdownAttempt is one attempt to shut down.
type shutdownAttempt struct {
	done  chan struct{} // closed when the result is known
	ended bool
	err   error
}

// endNode prepares the node for Close: the replicas get the rest of the stream, nothing is executed
// any more, and the file is written. If that fails, and m does not force the end, the node goes on
// as before. If a shutdown is in progress already, finish waits for its result and returns it.
func (n *Node) endNode(m shutdownOptions) (ended bool, err error) {
	own := &shutdownAttempt{done: make(chan struct{})}
	for !n.shutdown.attempt.CompareAndSwap(nil, own) {
		if other := n.shutdown.attempt.Load(); other != nil {
			<-other.done
			return other.ended, other.err
		}
	}
	n.shutdown.mu.Lock()
	defer n.shutdown.mu.Unlock()
	own.ended, own.err = n.attempt(m)
	if !own.ended {
		n.shutdown.attempt.Store(nil)
	}
	close(own.done)
	return own.ended, own.err
}

// attempt carries out finish.
func (n *Node) attempt(m shutdownOptions) (ended bool, err error) {
	if n.life.ctx.Err() != nil {
		return true, nil
	}
	if !m.skipReplicas {
		if err := n.awaitReplicas(); err != nil {
			return false, err
		}
	}
	n.mu.Lock()
	n.shutdown.stopped = true
	if n.slowScript.dead { // the data is half-changed, and must neither be saved nor served again
		m.save, m.force = false, true
	}
	fit := n.fitness.fit() // otherwise the files are better than the data
	first := n.aof.log != nil && n.aof.log.Fresh() && fit
	n.mu.Unlock()
	if first && !m.closeFirst && !m.force {
		n.log.Error("Writing initial AOF, can't exit.")
		return n.abandonShutdown(errFirstLog)
	}
	if m.closeFirst {
		err = n.disconnect()
	}
	switch {
	case first && m.force && !m.closeFirst:
		n.log.Warn("Writing initial AOF. Exit anyway.")
	case fit && !n.loading.Load():
		err = errors.Join(err, n.finishLog())
	}
	var saved *member.Proof
	if m.save && fit && !n.loading.Load() {
		n.log.Info("Saving the final RDB snapshot before exiting.")
		n.mu.Lock()
		saved = n.proofNow(member.ByEnd)
		n.mu.Unlock()
		err = errors.Join(err, n.saveLast())
	}
	if err != nil && !m.closeFirst && !m.force {
		n.log.Error("Error trying to save the DB, can't exit.", "err", err)
		return n.abandonShutdown(err)
	}
	if err == nil {
		n.noteComplete(saved)
	}
	return true, err
}

// lastAckPatience is how long a master of a group waits for the acknowledgement of its last writes.
const lastAckPatience = 500 * time.Millisecond

// disconnect closes all connections before the files are written, which may take minutes. In a group
// that includes the replication links: the sentinels replace a master at once only if its replicas
// have lost it, and a master must not wait for a replica that applies nothing any more.
func (n *Node) disconnect() error {
	if !n.roleSnapshot.Load().managed {
		return n.ports.close()
	}
	// Writes that no other node has would have to be undone after the restart.
	n.stream.Wake()
	for began := time.Now(); n.hasLaggingReplica() && time.Since(began) < lastAckPatience; {
		time.Sleep(time.Millisecond)
	}
	err := n.ports.close()
	n.feeds.DropAll("this node is shutting down")
	n.roleChange.Lock()
	defer n.roleChange.Unlock()
	n.stopUpstream()
	return err
}

// abandonShutdown ends a failed shutdown: the node goes on.
func (n *Node) abandonShutdown(why error) (ended bool, err error) {
	n.log.Error("Errors trying to shut down the server. Check the logs for more information.")
	n.resumeWork()
	return false, why
}

// saveLast writes the snapshot file when no other save is in progress.
func (n *Node) saveLast() error {
	for {
		n.mu.Lock()
		free := !n.saves.busy
		if free {
			n.saves.busy = true
		}
		n.mu.Unlock()
		if free {
			return n.saveNow(n.life.ctx, false)
		}
		if err := sleep(n.life.ctx, 10*time.Millisecond); err != nil {
			return err
		}
	}
}

// resumeWork makes the node execute commands again.
func (n *Node) resumeWork() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.shutdown.stopped = false
	n.unpause()
	for _, s := range n.clients.all {
		s.conn.Loop().Post(s.resume)
	}
}

// awaitReplicas pauses writes until the replicas have the whole stream, for shutdown-timeout at
// most.
func (n *Node) awaitReplicas() error {
	limit := n.cfg().ShutdownTimeout
	ctx, cancel := context.WithTimeout(n.life.ctx, limit)
	defer cancel()
	n.mu.Lock()
	waits := limit != 0 && n.role.kind == roleMaster && n.hasLaggingReplica()
	if !waits && !n.debug.cronPaused {
		n.mu.Unlock()
		n.logInSync()
		return nil
	}
	aborted, abort := context.WithCancel(ctx)
	n.shutdown.abort = abort
	until := time.Now().Add(limit)
	n.shutdown.waitsUntil.Store(until.UnixMilli())
	defer n.shutdown.waitsUntil.Store(0)
	n.pauseClients(until.UnixMilli()+1000, false)
	if n.unit.Leads {
		n.stream.GetAck()
		n.stream.Publish()
	}
	n.mu.Unlock()
	n.stream.Wake()
	for aborted.Err() == nil && (n.hasLaggingReplica() || n.cronIsPaused()) {
		_ = sleep(aborted, time.Millisecond)
	}
	n.logInSync()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.shutdown.abort = nil
	if aborted.Err() != nil && ctx.Err() == nil {
		n.unpause()
		n.log.Warn("Shutdown manually aborted.")
		return errAborted
	}
	return nil
}

// cronIsPaused reports whether DEBUG PAUSE-CRON is on, which delays the shutdown, too.
func (n *Node) cronIsPaused() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.debug.cronPaused
}

// logInSync logs which replicas have the whole stream at the end, for whoever chooses the next
// master.
func (n *Node) logInSync() {
	all, end, inSync := n.feeds.Replicas(), n.stream.Published(), 0
	for _, r := range all {
		if r.Offset >= end {
			inSync++
			continue
		}
		n.log.Warn(fmt.Sprintf("Lagging replica %s reported offset %d behind master, lag=%d, state=%s.",
			net.JoinHostPort(r.IP, strconv.Itoa(r.Port)), end-r.Offset, int(r.Lag.Seconds()), r.State))
	}
	if len(all) > 0 {
		n.log.Info(fmt.Sprintf("%d of %d replicas are in sync when shutting down.", inSync, len(all)))
	}
}

// hasLaggingReplica reports whether a connected replica lacks a part of the stream that it could
// not get later. In a group the next master has all that the holders have confirmed, so clients need
// not wait for the slowest replica.
func (n *Node) hasLaggingReplica() bool {
	end := n.stream.Published()
	if n.roleSnapshot.Load().managed && n.confirm.Reached() >= end {
		return false
	}
	return slices.ContainsFunc(n.feeds.Replicas(), func(r repl.ReplicaInfo) bool {
		return r.State == repl.FeedOnline && r.Offset < end
	})
}
