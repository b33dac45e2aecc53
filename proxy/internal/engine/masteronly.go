package engine

import (
	"sync/atomic"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/route"
)

// masterOnly tracks the conditions under which reads and PING must go to the master: a client of this
// proxy runs MONITOR, CLIENT PAUSE is in effect, or a reload is moving the clients to a new proxy
// process.
type masterOnly struct {
	monitors     atomic.Int32
	pausedUntil  atomic.Uint64 // when CLIENT PAUSE ends, in ms on the proxy's clock; 0 if never paused or after UNPAUSE
	writePause   writePause
	groupPause   groupPause
	groupMonitor groupMonitor

	otherProcess atomic.Bool // a reload is in progress, and the other proxy process also has clients
}

// active reports whether reads and PING must go to the master now.
func (m *masterOnly) active(eng *Engine) bool {
	if m.monitors.Load() > 0 || m.otherProcess.Load() {
		return true
	}
	until := m.pausedUntil.Load()
	return until > 0 && eng.clock.coarse() < until
}

// needsMaster is masterOnly.active, and also heeds the monitors at other proxies while the group has a master.
func (sh *shard) needsMaster() bool {
	eng := sh.loop.engine
	return eng.masterOnly.active(eng) || eng.masterOnly.groupMonitor.active(eng.clock) && sh.serves
}

var (
	pauseCommand   = command.Named("client|pause")
	unpauseCommand = command.Named("client|unpause")
)

// observedCommands lists the commands whose replies the proxy inspects or rewrites (see noticeFor), in
// addition to the commands that may change ACL users (route.Users).
var observedCommands = []*command.Command{configGetCommand, resetStatCommand, infoCommand, pauseCommand, unpauseCommand}

// noticeFor returns the hooks with which the proxy inspects or rewrites the reply to a request, or nil.
func (eng *Engine) noticeFor(cmd *command.Command, k route.Class, request []byte) *extra {
	switch {
	case cmd == configSetCommand:
		return eng.noticeSet(request)
	case cmd == configGetCommand:
		return &extra{onReply: eng.correctGet}
	case cmd == resetStatCommand:
		return &extra{onReply: eng.counters.noticeReset}
	case cmd == infoCommand:
		return &extra{onReply: eng.correctInfo}
	case cmd == delUserCommand:
		return eng.noticeDeletion(request)
	case k == route.Users:
		return eng.changesUsers(func([]byte) {}, usersNamedBy(request)...)
	case cmd != nil && (cmd == pauseCommand || cmd == unpauseCommand):
		return eng.changesPause(cmd, request)
	}
	return nil
}

// changesPause returns the hook that records a successful CLIENT PAUSE or UNPAUSE.
func (eng *Engine) changesPause(cmd *command.Command, request []byte) *extra {
	length := uint64(0) // pause duration in ms, counted from the master's reply (inside MULTI, the reply to EXEC)
	writesOnly := false
	if v, err := resp.Parse(request); err == nil && cmd == pauseCommand && len(v.Elems) > 2 {
		writesOnly = len(v.Elems) > 3 && is([]byte(v.Elems[3].Text), "write")
		if ms, ok := integer([]byte(v.Elems[2].Text)); ok && ms > 0 {
			length = uint64(ms)
		}
	}
	return &extra{onReply: func(reply []byte) ([]byte, bool) {
		switch {
		case reply[0] != '+':
		case cmd == unpauseCommand:
			eng.masterOnly.pausedUntil.Store(0)
			eng.masterOnly.writePause.until.Store(0)
			eng.notePause(protocol.Pause{})
			eng.settings.Renew() // another pause may have been reported before this reply arrived
		default: // a second pause never shortens the first
			freshness.Raise(&eng.masterOnly.pausedUntil, eng.clock.coarse()+length)
			if writesOnly {
				freshness.Raise(&eng.masterOnly.writePause.until, eng.clock.coarse()+length)
			}
		}
		return nil, false
	}}
}

// noteMonitor records whether the client is in MONITOR mode, and updates the proxy's count of such
// clients.
func (c *client) noteMonitor(does bool) {
	if c.monitors == does {
		return
	}
	c.monitors = does
	if does {
		c.loop.engine.masterOnly.monitors.Add(1)
	} else {
		c.loop.engine.masterOnly.monitors.Add(-1)
		c.loop.cluster.endMonitor(c)
	}
}
