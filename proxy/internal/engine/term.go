package engine

import (
	"holdfast/election/topology"
	"holdfast/proxy/internal/discovery"
)

// Clients keep their connections when a master is replaced or restarts, so they cannot see that it may have
// lost their writes, scripts and cursors. The proxy sees it in shard.term, which rises when:
//
//  1. the topology names another master, or reports that the master has restarted;
//  2. a new connection finds another process at the master's address;
//  3. a new connection cannot identify the process, and the master has closed a connection since the last one;
//  4. a new connection finds that the master has become a replica.
//
// Each event loop counts for itself, and applies rules 2 and 3 before it sends a request on the connection.
// The term is 0 in a group of Holdfast sentinels, whose epochs and acknowledgements make it unnecessary.

// followTerm applies rule 1. It runs before the topology t is installed.
func (sh *shard) followTerm(t *topology.Topology) {
	l, old := sh.loop, sh.topology
	shared, hasEpochs := l.engine.source.TermOf(t)
	switch {
	case hasEpochs:
		if sh.term != 0 {
			sh.nextTerm()
			sh.term = 0
		}
	case sh.term == 0:
		sh.term = 1
	case !discovery.SameMaster(t, old) || shared != sh.sharedTerm:
		sh.nextTerm()
	}
	sh.sharedTerm = shared
	sh.hadPlainMaster = sh.hadPlainMaster || l.engine.source.RedisSentinel().WasFollowed()
}

// noteMasterProcess applies rules 2 and 3 to a connection to the master that has just opened.
func (sh *shard) noteMasterProcess(qc *queueConn) {
	if sh.term == 0 {
		return
	}
	n, restarted := qc.node, qc.node.hasClosed
	if qc.native {
		qc.process = qc.hello.RunID
	}
	if qc.process != "" {
		if n.process != "" {
			restarted = qc.process != n.process
		}
		n.process = qc.process
	} else if restarted {
		n.process = "" // or the next connection that identifies the process would count the restart again
	}
	n.hasClosed, sh.hadPlainMaster = false, sh.hadPlainMaster || !n.native
	if restarted {
		sh.nextTerm()
	}
	// A loop that has had no connection to the previous process learns of the outage from the others.
	if restarted || sh.loop.engine.source.LastError(qc.addr) != "" {
		sh.awaitSubscribers()
	}
}

// nextTerm raises the term, unless the shard has none.
func (sh *shard) nextTerm() {
	if sh.term != 0 {
		sh.term++
		sh.loop.io.Post(sh.loop.endLostWaits) // not at once: it may close the connection whose handshake is being handled
	}
}

// hasPlainMaster reports whether the master is known, and is not known to be a Holdfast node.
func (sh *shard) hasPlainMaster() bool { return sh.term != 0 && !sh.master.native }
