package engine

import (
	"math/rand/v2"
	"sync"
	"time"

	"holdfast/backend/netio"
	"holdfast/proxy/internal/contact"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/proxysession"
)

// cutOff stops a shard from using a master that may have been replaced without the proxy's knowledge (package
// contact). The shard then does not serve, as in a failover, so every kind of request is held by the rules of
// hold.go. That includes reads at replicas, whose rounds need the master.
type cutOff struct {
	active bool         // set by check, and cleared by shard.setTopology
	timer  *netio.Timer // runs until the node queues have been told of a new proof
	retry  *netio.Timer // runs while requests wait after a pause
}

// proofCheck is how often a shard that is cut off looks for a new proof.
const proofCheck = 10 * time.Millisecond

// trustsMaster reads the clock instead of relying on a timer: a proxy that was frozen finds its clients' requests first.
func trustsMaster(sh *shard) bool {
	proofs := sh.loop.engine.source.Contact
	return proofs == nil || proofs.Trusts(sh.topology, time.Now())
}

// lacksProof reports whether the proof has ended, and is not merely suspended.
func lacksProof(sh *shard) bool {
	proofs := sh.loop.engine.source.Contact
	return proofs != nil && proofs.Age(sh.topology, time.Now()) >= contact.Limit
}

// delays reports whether a batch of requests to the master must wait. After a pause the next proof is usually a round
// trip away, so the shard goes on serving: no cache is flushed, and no client is closed.
func (o *cutOff) delays(sh *shard) bool {
	if trustsMaster(sh) {
		return o.active
	}
	if !o.check(sh) {
		sh.loop.arm(&o.retry, proofCheck, sh.loop.settleAll)
	}
	return true
}

// check reports whether sh is cut off, and stops it if so.
func (o *cutOff) check(sh *shard) bool {
	if !o.active && lacksProof(sh) {
		o.active, sh.serves = true, false
		o.watch(sh, 0)
	}
	return o.active
}

// watch makes the node queues hold their requests, and send them once there is a proof.
func (o *cutOff) watch(sh *shard, after time.Duration) {
	o.timer.Stop()
	o.timer = sh.loop.io.After(after, func() {
		if after == 0 {
			flushCaches(sh)
		}
		if after == 0 || !lacksProof(sh) {
			sh.setTopology(sh.topology)
		}
		if o.active {
			o.watch(sh, proofCheck)
		}
	})
}

// flushCaches makes the tracking clients of sh forget all keys. Their connections to the master stay open, and would
// never tell of a change at its successor.
func flushCaches(sh *shard) {
	for p := range sh.pools {
		for _, nq := range p.dedicated {
			nq.flushCache()
		}
	}
}

// isDoubtfulTimeout reports whether frame ends a blocking command without a result, at a master that may have been
// replaced. The next master may have what the client waits for.
func isDoubtfulTimeout(nq *nodeQueue, frame []byte) bool {
	isNull := frame[0] == '_' || string(frame) == "*-1\r\n" || string(frame) == "$-1\r\n"
	return isNull && nq.fifo.peek().kind == kindBlocking && !trustsMaster(nq.shard)
}

// quitReply returns the reply to QUIT. As the first request of a connection, QUIT is a load balancer's check.
func quitReply(c *client) []byte {
	if c.input.from == 0 {
		if err := c.loop.checkForBalancer(); err != nil {
			return appendError("UNAVAILABLE " + err.Error())
		}
	}
	return ok
}

// checkForBalancer returns why a balancer should use another proxy. With a balanced session, the check is that of
// /readyz. A proxy that protects no clients fails while it is cut off. A long request at the master is no reason for
// that: it would take out all proxies.
func (l *loop) checkForBalancer() error {
	eng := l.engine
	if !eng.sessions.Protects() && eng.source.Contact.IsCutOff(time.Now()) {
		if master := l.anyShard().master; master == nil || !master.executesLong {
			return contact.ErrCutOff
		}
	}
	if eng.sessions.Scope == proxysession.NoClients {
		return nil
	}
	return eng.ready()
}

// CheckContact implements monitor.Loops.
func (eng *Engine) CheckContact() {
	eng.eachLoop(func(l *loop) { l.anyShard().cutOff.check(l.anyShard()) })
}

// AnyLogin implements monitor.Loops. The sets of queues outlive their clients, which may connect for one request. The
// choice is random, so that a caller that retries gets past a login which the master no longer accepts.
func (eng *Engine) AnyLogin() nodeconn.Credentials {
	var mu sync.Mutex
	var logins []nodeconn.Credentials
	eng.sumLoops(func(l *loop) int {
		mu.Lock()
		defer mu.Unlock()
		for key := range l.queueSets.Keys {
			if key.cred.Login && !key.cred.ByCertificate && key.cred != eng.own {
				logins = append(logins, key.cred)
			}
		}
		return 0
	})
	mu.Lock() // sumLoops does not wait for the loops of a proxy that stops
	defer mu.Unlock()
	if len(logins) == 0 {
		return eng.own
	}
	return logins[rand.IntN(len(logins))]
}
