package backend

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/snapshot"
	"holdfast/conf"
)

// lifecycle is the part of a node that begins and ends everything else.
type lifecycle struct {
	ctx   context.Context // done when everything has to end
	halt  context.CancelFunc
	fatal chan error     // has the reason why Run must give up
	ready func()         // called when the node serves; nil: nobody waits for that
	tasks sync.WaitGroup // goroutines of background

	started atomic.Bool // Start has looked for data; a save before that would replace it by nothing
}

// OnReady has f called once clients get answers, which is after the data has been loaded. It must
// be called before Run.
func (n *Node) OnReady(f func()) { n.life.ready = f }

// Run serves until ctx is done, SHUTDOWN is called or an error makes it impossible to go on. It
// returns nil after a clean end.
func (n *Node) Run(ctx context.Context) error {
	if err := n.Start(); err != nil {
		n.life.halt()
		n.dirs.locks.UnlockExcept()
		return err
	}
	var err error
	select {
	case <-ctx.Done():
		defer n.endScripts()()
		m := n.onSignal(n.cfg().ShutdownOnSigterm)
		m.closeFirst, m.force = true, true
		_, err = n.endNode(m)
	case <-n.life.ctx.Done():
	case <-n.ports.server.Done():
	case err = <-n.life.fatal:
	}
	return errors.Join(err, n.Close())
}

// Start opens the listeners. Clients can connect when it returns.
func (n *Node) Start() error {
	cfg := n.cfg()
	if err := n.fitClients(cfg.MaxClients); err != nil {
		return err
	}
	n.logStart(cfg)
	snapshot.RemoveTempFiles(cfg.Dir, n.log)
	load := n.findData(cfg)
	n.life.started.Store(true)
	if load == nil {
		if err := n.settleIdentity(); err != nil {
			return err
		}
	}
	if err := n.listen(cfg); err != nil {
		return err
	}
	n.log.Info("Server initialized", "run-id", n.runID)
	n.warnOfEmptyRestart(cfg)
	n.warnOfNothingDurable(cfg)
	n.ports.control.Start()
	n.life.background(n.cron)
	n.life.background(n.observer.watchVitals)
	n.life.background(n.seekGroup)
	n.life.background(func() {
		if load != nil && !n.loadData(load) {
			return
		}
		n.logReady(cfg)
		if n.life.ready != nil {
			n.life.ready()
		}
		n.startFollowing()
	})
	return nil
}

// logStart logs the start in Redis's words, which tools wait for.
func (n *Node) logStart(cfg *conf.NodeConfig) {
	n.log.Info("oO0OoO0OoO0Oo Holdfast is starting oO0OoO0OoO0Oo")
	n.log.Info(fmt.Sprintf("Redis version=%s, Holdfast version=%s, bits=%d, pid=%d, just started", RedisVersion, Version, strconv.IntSize, os.Getpid()))
	if n.settings.File() == "" {
		n.log.Info("Warning: no config file specified, using the default config. In order to specify a config file use holdfast node /path/to/redis.conf")
	} else {
		n.log.Info("Configuration loaded")
	}
	n.log.Info(fmt.Sprintf("Running mode=standalone, port=%d. PID: %d", cfg.Port, os.Getpid()))
}

// warnOfEmptyRestart warns of a master that saves nothing. After a restart it is empty. Replicas
// that follow it then become empty, too, even if they save their data. In a group this cannot
// happen, because a restarted master has no role.
func (n *Node) warnOfEmptyRestart(cfg *conf.NodeConfig) {
	if st := n.roleSnapshot.Load(); st.kind == roleMaster && !st.managed && !cfg.AppendOnly && len(cfg.Save) == 0 {
		n.log.Warn("WARNING: this master keeps nothing on disk. Restarted, it is empty, and so are then its replicas, whatever they have on disk. " +
			"Do not let it be restarted by itself, or set save or appendonly, or let sentinels watch over it")
	}
}

// warnOfNothingDurable warns of a replica that may confirm only what is on disk, but never knows
// what is: it confirms nothing.
func (n *Node) warnOfNothingDurable(cfg *conf.NodeConfig) {
	if cfg.WriteAcksDurable && (!cfg.AppendOnly || cfg.AppendFsync == "no") {
		n.log.Warn("WARNING: with write-acks-durable a replica confirms what its append-only file has on disk. " +
			"This node confirms nothing: set appendonly, and appendfsync to always or everysec")
	}
}

// logReady logs that clients get answers from now on.
func (n *Node) logReady(cfg *conf.NodeConfig) {
	for _, kind := range []struct {
		name string
		open bool
	}{{"tcp", cfg.Port != 0}, {"unix", cfg.UnixSocket != ""}, {"tls", cfg.TLS.Port != 0}} {
		if kind.open {
			n.log.Info("Ready to accept connections " + kind.name)
		}
	}
}

// Close ends everything that the node has started and frees its memory.
func (n *Node) Close() error {
	defer n.dirs.locks.UnlockExcept()
	n.shutdown.mu.Lock() // waits until a file that is being written is complete
	n.life.halt()
	n.shutdown.mu.Unlock()
	err := n.ports.close()
	n.disk.Wait(closePatience)
	n.mu.LockDuringScript()
	n.abandonScript() // no loop would continue the script any more
	n.mu.Unlock()
	n.life.tasks.Wait() // before taking roles, because some tasks wait for it
	n.roleChange.Lock()
	defer n.roleChange.Unlock()
	n.stopUpstream()
	n.upstream.awaitEnd()
	n.feeds.Close()
	if end := n.endLog(); end != nil {
		err = errors.Join(err, end)
	} else {
		err = errors.Join(err, n.proveEnd())
	}
	n.targets.Sweep(time.Now())
	n.mu.Lock()
	defer n.mu.Unlock()
	n.shutdown.stopped = true
	n.slowScript.end()
	n.store.Close()
	n.headroom.guard.Close()
	return err
}
