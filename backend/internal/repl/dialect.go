package repl

import (
	"errors"
	"strings"
	"time"

	"holdfast/backend/internal/store/types"
	"holdfast/backend/protocol"
)

// All replicas get the same stream, so the payload of a RESTORE cannot be adapted to each (see types.Dialect). Redis and
// Valkey therefore never get a RESTORE with a disputed payload. They get the key by a full resync, in their own form.

// refusalPause delays the snapshot for an unknown dialect if the last one failed, because a replica retries at once.
const refusalPause = 10 * time.Second

var errDisputed = errors.New("the replica may be unable to read the payload of a RESTORE, and gets the key by a full resync")

var errTooNew = errors.New("hash fields expire, and only Redis 7.4 or later reads those from this group's snapshots: HPERSIST them")

var errMayLackData = errors.New("this server may have the last copy of the data, so it gets a snapshot only from the serving master of the group that it was moved to")

func (h *Hello) isWayBack() bool { return strings.HasPrefix(h.User, protocol.WayBackName) }

// checkFullResync returns why the server that is the way back must keep its data, and the code of that error reply.
// After NOMASTERLINK, Redis tries again without falling back to SYNC.
func (h *Hello) checkFullResync() (code string, err error) {
	switch {
	case !h.isWayBack():
	case h.MayLackData:
		return "NOMASTERLINK", errMayLackData
	case h.TooNewForPeer: // it would drop its data before it finds that out
		return "ERR", errTooNew
	}
	return "", nil
}

// isServer reports whether the replica may be Redis or Valkey, as opposed to a node or a tool.
func (h *Hello) isServer() bool { return !h.Native && !h.RDBOnly && (!h.Old || h.Port != 0) }

// dialect returns the form of the replica's snapshot.
func (h *Hello) dialect() types.Dialect {
	switch {
	case !h.isServer():
	case h.Valkey != "":
		return types.DialectOf("", h.Valkey)
	case h.isWayBack():
		return h.PeerDialect
	case h.Redis8: // 8.6 and 8.8 have the same handshake
		return types.UnknownDialect
	}
	return types.Wide
}

// WithholdCommand keeps the command that is being executed from Redis and Valkey. The engine lock is held.
func (m *Feeds) WithholdCommand() {
	s := m.cfg.Stream
	s.withholding = true
	s.withheldEnd.Store(s.Offset() + 1) // until Stream.Publish knows where the command ends
	for _, f := range m.all() {
		if f.hello.isServer() {
			f.end(errDisputed)
		}
	}
}
