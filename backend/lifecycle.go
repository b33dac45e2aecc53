package backend

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/format/snapshot"
	"holdfast/backend/internal/persist"
	"holdfast/backend/internal/role"
	"holdfast/conf"
)

// lifecycle holds the startup and failure state of a node.
type lifecycle struct {
	fatal chan error // receives the error that ends Run
	ready func()     // called when the node serves; may be nil

	started atomic.Bool // set once Start has looked for data files; a save before that would overwrite them with an empty snapshot
}

// OnReady registers f to be called once the data is loaded and the node serves clients. It must be called
// before Run.
func (n *Node) OnReady(f func()) { n.life.ready = f }

// Run serves until ctx is canceled, SHUTDOWN is called or a fatal error occurs. It returns nil after a
// clean shutdown.
func (n *Node) Run(ctx context.Context) error {
	if err := n.Start(); err != nil {
		n.Tasks.Cancel()
		n.dirs.Unlock()
		return err
	}
	var err error
	select {
	case <-ctx.Done():
		defer n.endScripts()()
		m := n.onSignal(n.Config().ShutdownOnSigterm)
		m.closeFirst, m.force = true, true
		_, err = n.endNode(m)
	case <-n.Tasks.Context().Done():
	case <-n.ports.server.Done():
	case err = <-n.life.fatal:
	}
	if errors.Is(err, ErrRestart) {
		return err
	}
	return errors.Join(err, n.Close())
}

// ErrRestart is returned by Run if the node is stuck in a client's request, and the sentinels have told it to restart.
// The node is not closed, because that would wait for the request. The caller must end or replace the process.
var ErrRestart = errors.New("the node is stuck in a client's script or command, and restarts from its files without that request's changes")

// Start opens the listeners. Clients can connect when it returns.
func (n *Node) Start() error {
	cfg := n.Config()
	if err := n.ports.fitClients(cfg.MaxClients); err != nil {
		return err
	}
	n.logStart(cfg)
	snapshot.RemoveTempFiles(cfg.Dir, n.Log)
	load := n.findData(cfg)
	n.life.started.Store(true)
	if load == nil {
		if err := n.identity.Verify(); err != nil {
			return err
		}
		n.alone.Inherit()
		n.Mu.Lock()
		n.copy.Loaded()
		n.Mu.Unlock()
	}
	if err := n.listen(cfg); err != nil {
		return err
	}
	n.Log.Info("Server initialized", "run-id", n.RunID)
	n.warnOfEmptyRestart(cfg)
	n.warnOfNothingDurable(cfg)
	n.ports.control.Start()
	n.Tasks.Go(n.cron)
	n.Tasks.Go(n.upkeep.Run)
	n.Tasks.Go(n.memory.Compactor.Run)
	n.Tasks.Go(n.accesses.applyReports)
	n.Tasks.Go(n.observer.watchVitals)
	n.Tasks.Go(n.joiner.Run)
	n.Tasks.Go(func() { n.links.dead.Run(n.Tasks.Context()) })
	n.Tasks.Go(func() { n.links.sessions.run(n.Tasks.Context()) })
	n.Tasks.Go(func() {
		if load != nil {
			if err := n.loadData(load); err != nil {
				n.life.fail(err)
				return
			}
		}
		n.Settings.BeginOutline()
		n.Tasks.Go(n.backup.Run)
		n.logReady(cfg)
		if n.life.ready != nil {
			n.life.ready()
		}
		n.roles.StartFollowing()
	})
	return nil
}

// logStart logs the same startup lines as Redis, because tools wait for them.
func (n *Node) logStart(cfg *conf.NodeConfig) {
	n.Log.Info("oO0OoO0OoO0Oo Holdfast is starting oO0OoO0OoO0Oo")
	n.Log.Info(fmt.Sprintf("Redis version=%s, Holdfast version=%s, bits=%d, pid=%d, just started", n.features.RedisVersion(), Version, strconv.IntSize, os.Getpid()))
	if n.Settings.File() == "" {
		n.Log.Info("Warning: no config file specified, using the default config. In order to specify a config file use holdfast node /path/to/redis.conf")
	} else {
		n.Log.Info("Configuration loaded")
	}
	n.Log.Info(fmt.Sprintf("Running mode=standalone, port=%d. PID: %d", cfg.Port, os.Getpid()))
}

// warnOfEmptyRestart warns of a master that saves nothing. After a restart it is empty. Replicas
// that follow it then become empty, too, even if they save their data. In a group this cannot
// happen, because a restarted master has no role.
func (n *Node) warnOfEmptyRestart(cfg *conf.NodeConfig) {
	if st := n.SharedRole.Load(); st.Kind == role.Master && !st.Managed && !cfg.AppendOnly && len(cfg.Save) == 0 {
		n.Log.Warn("WARNING: this master keeps nothing on disk. After a restart it will be empty, and its replicas will then delete their data too. " +
			"Disable automatic restarts, set save or appendonly, or manage it with sentinels")
	}
}

// warnOfNothingDurable warns if write-acks-durable is set without a synced AOF, in which case a replica can
// never acknowledge a write.
func (n *Node) warnOfNothingDurable(cfg *conf.NodeConfig) {
	if cfg.WriteAcksDurable && (!cfg.AppendOnly || cfg.AppendFsync == "no") {
		n.Log.Warn("WARNING: with write-acks-durable a replica confirms a write to its master only once the write is synced to its append-only file. " +
			"This node syncs no such file, so it confirms nothing: set appendonly to yes, and appendfsync to always or everysec")
	}
}

// logReady logs that the node accepts connections.
func (n *Node) logReady(cfg *conf.NodeConfig) {
	for _, kind := range []struct {
		name string
		open bool
	}{{"tcp", cfg.Port != 0}, {"unix", cfg.UnixSocket != ""}, {"tls", cfg.TLS.Port != 0}} {
		if kind.open {
			n.Log.Info("Ready to accept connections " + kind.name)
		}
	}
}

// Close ends everything that the node has started and frees its memory. If the disk hangs while it closes the
// append-only file, the directories stay locked until the process ends, so that no other node opens that file.
func (n *Node) Close() (err error) {
	defer func() {
		if !errors.Is(err, persist.ErrStillOpen) {
			n.dirs.Unlock()
		}
	}()
	n.shutdown.mu.Lock() // taking this lock waits for a shutdown that is still writing a file
	n.Tasks.Cancel()
	n.shutdown.mu.Unlock()
	err = n.ports.close()
	n.disk.Wait(persist.CloseTimeout)
	n.Mu.LockDuringScript()
	n.abandonScript() // the event loops have stopped, so a paused script could never resume
	n.Mu.Unlock()
	n.Tasks.Wait() // wait for the background tasks before locking roles.Changing, because some of them need that lock
	n.roles.Changing.Lock()
	defer n.roles.Changing.Unlock()
	n.upstream.Stop()
	n.upstream.AwaitEnd()
	n.Feeds.Close()
	if end := n.aof.Close(); end != nil {
		err = errors.Join(err, end)
	} else {
		err = errors.Join(err, n.identity.WriteFinalProof())
	}
	n.targets.Sweep(time.Now())
	n.Mu.Lock()
	if write := captureSetup(n, true); write != nil {
		defer write() // runs after the unlock
	}
	defer n.Mu.Unlock()
	n.Stopped = true
	n.scripts.end()
	n.Store.Close()
	n.memory.Guard.Close()
	return err
}

// fail makes Run return an error, because the node cannot serve.
func (l *lifecycle) fail(err error) {
	select {
	case l.fatal <- err:
	default: // the node is stopping already
	}
}

// Letter returns the letter by which Redis's log lines show the role of a server: M for a master, S
// for a replica, and S for a node without a role. It is safe for concurrent use.
func (n *Node) Letter() byte {
	if s := n.SharedRole.Load(); s != nil && s.Kind == role.Master {
		return 'M'
	}
	return 'S'
}
