package engine

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// stuckFor is how long QuiesceFloating waits for clients that take none of their replies. All others wait meanwhile.
const stuckFor = time.Second

// QuiesceFloating is Drain for the clients at the floating address, before it moves. They stay connected, and new ones
// are accepted, but no further request of theirs runs: a client that is closed or refused now would only come back here.
// It returns when their machines have acknowledged all replies, which could not be repeated from another machine.
func (eng *Engine) QuiesceFloating() {
	eng.quiescing.Store(true)
	began := time.Now()
	for progress, before := began, 0; time.Since(began) < eng.cfg.DrainTimeout; time.Sleep(drainInterval) {
		waiting, bytes := eng.sumFloating(quiesce), eng.sumFloating(unacknowledged)
		if waiting > 0 || bytes != before {
			progress, before = time.Now(), bytes
		}
		if waiting+bytes == 0 || time.Since(progress) > stuckFor {
			return
		}
	}
	eng.log.Warn("drain-timeout expired with replies still pending: moving the floating address to finish the shutdown")
}

// CloseFloating closes the clients at the floating address.
func (eng *Engine) CloseFloating() {
	eng.sumFloating(func(c *client) int {
		c.conn.Close()
		return 0
	})
	eng.sumLoops(func(*loop) int { return 0 }) // a socket closes only after the task that has asked for it
}

// awaitsMove reports whether c stays connected, without being served, until the floating address has moved.
func (eng *Engine) awaitsMove(c *client) bool {
	return eng.quiescing.Load() && eng.floating.Has(c.conn)
}

func (eng *Engine) sumFloating(fn func(*client) int) int {
	return eng.sumLoops(func(l *loop) (sum int) {
		for c := range l.clients.Values {
			if eng.floating.Has(c.conn) {
				sum += fn(c)
			}
		}
		return sum
	})
}

// quiesce returns 1 if c still waits for a reply.
func quiesce(c *client) int {
	if drain(c); c.closed || c.isDrained() {
		return 0
	}
	return 1
}

// unacknowledged returns how many bytes of output c's machine has not acknowledged.
func unacknowledged(c *client) int {
	inKernel, _ := unix.IoctlGetInt(c.conn.Fd(), unix.SIOCOUTQ) // it fails only if the connection has ended
	return c.conn.Unsent() + inKernel
}

// InspectLinks implements floating.Loops.
func (eng *Engine) InspectLinks() (unconnected, retransmitting bool) {
	var waits, repeats atomic.Bool
	eng.sumLoops(func(l *loop) int {
		for nq := range l.waitingForMaster {
			if nq.conn == nil && nq.attempts.failures > 0 {
				waits.Store(true)
			} else if nq.ready() && keepsRetransmitting(nq.conn) {
				repeats.Store(true)
			}
		}
		return 0
	})
	return waits.Load(), repeats.Load()
}

// keepsRetransmitting reports whether the network loses what is sent on qc. A master that does not read causes no
// retransmissions, and a single one may be chance.
func keepsRetransmitting(qc *queueConn) bool {
	info, err := unix.GetsockoptTCPInfo(qc.nc.Carrier().Fd(), unix.IPPROTO_TCP, unix.TCP_INFO)
	return err == nil && info.Retransmits > 1
}
