package backend

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
	"holdfast/backend/resp"
)

// shutdownOptions holds the options of a shutdown.
type shutdownOptions struct {
	save         bool // write the snapshot file
	skipReplicas bool // wait neither for a switchover nor for slow replicas
	force        bool // shut down even if the data cannot be saved
	closeFirst   bool // close all connections before saving the data
}

var (
	errEnding  = errors.New("the node is shutting down")
	errAborted = errors.New("the shutdown was aborted")
	// errFirstLog means that appendonly was just enabled and the base file is not written yet, so the
	// append-only file cannot restore the data.
	errFirstLog = errors.New("the append-only file is not complete yet: its first rewrite must finish before the node can shut down")
)

// shutdownState is the state of a shutdown.
type shutdownState struct {
	mu         sync.Mutex                      // held while a shutdown is attempted
	attempt    atomic.Pointer[shutdownAttempt] // the shutdown that is in progress or has succeeded; nil if there is none
	signalled  atomic.Bool                     // a signal has begun a shutdown that has not been aborted
	waitsUntil atomic.Int64                    // Unix milliseconds until which the shutdown waits for replicas, or 0
	departure  departure
	farewell   farewell

	// The engine lock guards abort.
	abort func() // cancels the wait for a switchover or replicas, for SHUTDOWN ABORT; nil while there is nothing to abort
}

// begun reports whether the node is shutting down.
func (s *shutdownState) begun() bool { return s.attempt.Load() != nil }

// Signal handles SIGINT and SIGTERM: it begins the shutdown with the options of shutdown-on-sigint or
// shutdown-on-sigterm, and returns at once. Run returns when the node has stopped. The node keeps
// running if its data cannot be saved, or after SHUTDOWN ABORT. A second SIGINT, or either signal
// while the data is still loading, stops the node without saving (Redis: server.c,
// sigShutdownHandler).
func (n *Node) Signal(sig os.Signal) {
	cfg := n.Config()
	name, words := "SIGTERM", cfg.ShutdownOnSigterm
	if sig == os.Interrupt {
		name, words = "SIGINT", cfg.ShutdownOnSigint
	}
	switch {
	case !n.life.started.Load(), n.Loading.Load():
		n.Log.Warn("Received shutdown signal during loading, exiting now.")
		n.Tasks.Cancel()
		return
	case n.shutdown.signalled.Swap(true):
		if sig == os.Interrupt {
			n.Log.Warn("You insist... exiting now.")
			n.Tasks.Cancel()
		}
		return
	}
	n.Log.Warn("Received " + name + " scheduling shutdown...")
	n.Tasks.Go(func() {
		defer n.shutdown.signalled.Store(false)
		resume := n.endScripts()
		if ended, _ := n.endNode(n.onSignal(words)); ended {
			n.Tasks.Cancel()
		}
		resume()
	})
}

// onSignal returns the options for a shutdown caused by a signal. A node managed by sentinels shuts
// down even if saving fails, and closes its connections before it saves, so that the rest of the group
// notices at once.
func (n *Node) onSignal(words []string) shutdownOptions {
	managed := n.SharedRole.Load().Managed
	m := shutdownOptions{save: len(n.Config().Save) > 0, closeFirst: managed, force: managed}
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

// shutdown implements SHUTDOWN. The client gets a reply only if the shutdown fails.
func shutdown(s *session, x *commands.Ctx) {
	n := s.node
	// In a group, close the connections before saving, so that the sentinels, replicas and proxies
	// notice at once that this node is gone.
	m := shutdownOptions{save: len(n.Config().Save) > 0, closeFirst: n.Role.Managed}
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
	case n.Mu.Yielded() && !slices.Contains(words, "nosave"):
		what, _ := n.scripts.Running()
		x.Err(what.Kind.Busy())
	default:
		n.Log.Warn("User requested shutdown...")
		if n.Mu.Yielded() {
			m.skipReplicas = true
			n.abandonScript()
		}
		n.blocking.waitFor(s, nil, func(func() bool) []byte {
			if ended, _ := n.endNode(m); !ended {
				return resp.AppendError(nil, "ERR Errors trying to SHUTDOWN. Check logs.")
			}
			n.Tasks.Cancel()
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

// endNode prepares the node for Close: it lets replicas catch up, stops executing commands and saves the
// data. If that fails and m does not force the shutdown, the node resumes. A concurrent call waits for the
// first and returns its result.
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

// attempt makes one attempt to shut down: it waits for a switchover and for the replicas, stops
// executing commands and saves the data.
func (n *Node) attempt(m shutdownOptions) (ended bool, err error) {
	if n.Tasks.Canceled() {
		return true, nil
	}
	began := time.Now()
	if !m.skipReplicas {
		if err := n.awaitGroup(); err != nil {
			return false, err
		}
	}
	n.Mu.Lock()
	n.Stopped = true
	n.backup.FollowRole()
	if n.scripts.dead { // an abandoned script left the data half-changed, so it must be neither saved nor served again
		m.save, m.force = false, true
	}
	fit := n.Fitness.Fit() // false if this replica's data is inconsistent, in which case it must not overwrite the data files
	first := n.aof.LacksBase() && fit
	mayRestore := n.life.started.Load() && !n.scripts.dead
	n.Mu.Unlock()
	if first && !m.closeFirst && !m.force {
		n.Log.Error("Writing initial AOF, can't exit.")
		return n.abandonShutdown(errFirstLog)
	}
	if m.closeFirst {
		err = n.disconnect()
	}
	if mayRestore {
		n.watcher.RestoreAtExit()
	}
	switch {
	case first && m.force && !m.closeFirst:
		n.Log.Warn("Writing initial AOF. Exit anyway.")
	case fit && !n.Loading.Load():
		err = errors.Join(err, n.aof.EnsureBase())
	}
	var saved *datadir.Proof
	if m.save && fit && !n.Loading.Load() {
		n.aof.Flush()
		n.Log.Info("Saving the final RDB snapshot before exiting.")
		n.Mu.Lock()
		saved = n.identity.CurrentProof(datadir.ByEnd)
		n.Mu.Unlock()
		err = errors.Join(err, n.saves.SaveWhenFree())
	}
	if err != nil && !m.closeFirst && !m.force {
		n.Log.Error("Error trying to save the DB, can't exit.", "err", err)
		return n.abandonShutdown(err)
	}
	if err == nil {
		n.identity.NoteComplete(saved)
	}
	n.backup.Finish(m.backupTime(n.Config().ShutdownTimeout, time.Since(began)))
	return true, err
}

// backupTime returns how long a shutdown that has taken spent so far waits for the backup's last upload. It is
// what remains of shutdown-timeout, but a second even after a long save or SHUTDOWN NOW.
func (m *shutdownOptions) backupTime(timeout, spent time.Duration) time.Duration {
	least := min(timeout, time.Second)
	if m.skipReplicas {
		return least
	}
	return max(least, timeout-spent)
}

// lastAckTimeout is how long a sentinel-managed master waits at shutdown for its replicas to
// acknowledge its last writes.
const lastAckTimeout = 500 * time.Millisecond

// disconnect closes the node's connections before the final save, which may take minutes. A node
// managed by sentinels also closes its replication connections. If it is the master, that lets the
// sentinels replace it at once, since they require that the replicas have lost it. If it is a replica,
// its master stops waiting for its acknowledgements.
func (n *Node) disconnect() error {
	if !n.SharedRole.Load().Managed {
		return n.ports.close()
	}
	// Give the replicas a moment to catch up. Writes that only this node has would have to be undone
	// after its restart.
	n.Stream.Wake()
	for began := time.Now(); n.hasLaggingReplica() && time.Since(began) < lastAckTimeout; {
		time.Sleep(time.Millisecond)
	}
	n.shutdown.farewell.send()
	err := n.ports.close()
	n.Feeds.DropAll("this node is shutting down")
	n.roles.Changing.Lock()
	defer n.roles.Changing.Unlock()
	n.upstream.Stop()
	return err
}

// abandonShutdown ends a failed shutdown: the node continues.
func (n *Node) abandonShutdown(why error) (ended bool, err error) {
	n.Log.Error("Errors trying to shut down the server. Check the logs for more information.")
	n.resumeWork()
	return false, why
}

// resumeWork makes the node execute commands again.
func (n *Node) resumeWork() {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.Stopped = false
	n.pause.end()
	for s := range n.clients.all.Values {
		s.conn.Loop().Post(s.resume)
	}
}

// awaitGroup waits for a switchover and then for the replicas. It returns errAborted after SHUTDOWN
// ABORT. A switchover that the sentinels have already begun still completes.
func (n *Node) awaitGroup() error {
	ctx, cancel := context.WithCancelCause(n.Tasks.Context())
	defer cancel(nil)
	n.Mu.Lock()
	n.shutdown.abort = func() { cancel(errAborted) }
	n.Mu.Unlock()
	if n.Config().Zone != "" {
		n.shutdown.departure.awaitRelease(ctx, &n.State, n.Config().ShutdownTimeout)
	}
	n.shutdown.departure.await(ctx, &n.roles, n.Config().ShutdownTimeout)
	paused := ctx.Err() == nil && n.awaitReplicas(ctx)
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.shutdown.abort = nil
	if !errors.Is(context.Cause(ctx), errAborted) {
		return nil
	}
	if paused {
		n.pause.end()
	}
	n.Log.Warn("Shutdown manually aborted.")
	return errAborted
}

// awaitReplicas pauses writes until the replicas have the whole stream, for shutdown-timeout at
// most. It reports whether it had to pause them.
func (n *Node) awaitReplicas(ctx context.Context) (paused bool) {
	limit := n.Config().ShutdownTimeout
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	n.Mu.Lock()
	waits := limit != 0 && n.Role.Kind == role.Master && n.hasLaggingReplica()
	if !waits && !n.CronPaused {
		n.Mu.Unlock()
		n.logInSync()
		return false
	}
	until := time.Now().Add(limit)
	n.shutdown.waitsUntil.Store(until.UnixMilli())
	defer n.shutdown.waitsUntil.Store(0)
	n.pause.begin(until.UnixMilli() + 1000)
	if n.Unit.Leads {
		n.Stream.GetAck()
		n.Stream.Publish()
	}
	n.Mu.Unlock()
	n.Stream.Wake()
	for ctx.Err() == nil && (n.hasLaggingReplica() || n.cronIsPaused()) {
		_ = engine.Sleep(ctx, time.Millisecond)
	}
	n.logInSync()
	return true
}

// cronIsPaused reports whether DEBUG PAUSE-CRON is on, which delays the shutdown, too.
func (n *Node) cronIsPaused() bool {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	return n.CronPaused
}

// logInSync logs which replicas are up to date at shutdown, to help an operator choose the next master.
func (n *Node) logInSync() {
	all, end, inSync := n.Feeds.Replicas(), n.Stream.Published(), 0
	for _, r := range all {
		if r.Offset >= end {
			inSync++
			continue
		}
		n.Log.Warn(fmt.Sprintf("Lagging replica %s reported offset %d behind master, lag=%d, state=%s.",
			r.Addr(), end-r.Offset, int(r.Lag.Seconds()), r.State))
	}
	if len(all) > 0 {
		n.Log.Info(fmt.Sprintf("%d of %d replicas are in sync when shutting down.", inSync, len(all)))
	}
}

// hasLaggingReplica reports whether a shutdown should wait for an online replica to catch up. A node
// managed by sentinels need not wait for Holdfast replicas once enough of them have acknowledged all its
// writes, because the sentinels then choose a master that has them. An operator who promotes a Redis replica
// has no such certainty.
func (n *Node) hasLaggingReplica() bool {
	end := n.Stream.Published()
	confirmed := n.SharedRole.Load().Managed && n.Confirm.Reached() >= end
	return slices.ContainsFunc(n.Feeds.Replicas(), func(r repl.ReplicaInfo) bool {
		return r.State == repl.FeedOnline && r.Offset < end && !(confirmed && r.Native)
	})
}
