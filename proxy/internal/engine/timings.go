package engine

import (
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio"
	"holdfast/backend/protocol"
)

// timings collects the samples of one loop's stopwatches, and finds the part of each that the proxy has caused.
//
// A starved proxy reads its sockets late, which only the kernel can tell. Asking costs a system call, so the loop asks
// only after a gap between its iterations. The kernel knows only when the last packet came, which says nothing about a
// client that sends all the time. So a loop under load also measures how late a timer runs.
type timings struct {
	loop             *loop
	turn, turnBefore time.Duration // when this iteration and the previous one began, since the proxy's start
	mayBeLate        bool          // this iteration's input may have waited for more than protocol.SlowWait
	link             *queueConn    // whose replies are being forwarded; otherwise nil
	pulse            *netio.Timer
	pulseAt          uint64 // the loop's requests when the timer was last started

	fresh  [len(loopStages)]protocol.Timing // not yet in recent
	recent [len(loopStages)]protocol.TimingWindow
}

const (
	clientStage = iota
	proxyStage
	heldStage
)

var loopStages = [...]protocol.Stage{clientStage: protocol.StageClient, proxyStage: protocol.StageProxy, heldStage: protocol.StageHeld}

const (
	pulseRequests = 256 // share the cost of the timer's wake-up
	pulseDelay    = 50 * time.Millisecond
)

// beginTurn looks back two iterations, because the previous one may have lost its CPU between epoll_wait and the clock.
func (t *timings) beginTurn(now time.Duration) {
	t.mayBeLate, t.turnBefore, t.turn = now-t.turnBefore > protocol.SlowWait, t.turn, now
}

// endTurn publishes the fresh samples, which takes a lock. A loop under load leaves that to the iteration of its timer.
func (t *timings) endTurn() {
	if t.pulse != nil {
		return
	}
	l := t.loop
	for i := range t.fresh {
		t.recent[i].Take(&t.fresh[i], l.turnBegan)
	}
	if requests := l.stats.ToMaster + l.stats.ToReplica; requests-t.pulseAt >= pulseRequests {
		due := time.Now().Add(pulseDelay)
		t.pulseAt = requests
		l.arm(&t.pulse, pulseDelay, func() { t.fresh[proxyStage].Add(time.Since(due), "") })
	}
}

// record counts a sample that ends now. from is as for stopwatch.finish.
func (t *timings) record(s sample, from *queueConn) {
	eng := t.loop.engine
	now := time.Since(eng.clock.start)
	took, late := now-s.read, now-t.turn
	if took > protocol.SlowWait {
		if from != nil && t.mayBeLate && !from.nc.Closed() {
			late = min(max(late, unreadFor(from.nc.Carrier())), took)
		}
		if from == nil && eng.hold.commands.Load() > 0 { // the proxy or the client has given up
			t.fresh[heldStage].Add(took, "")
		} else if from != nil && eng.clock.since(from.openedAt) < took {
			t.fresh[heldStage].Add(max(0, took-eng.clock.since(from.openedAt)), "")
		}
	}
	t.fresh[clientStage].Add(s.unread+took, "")
	t.fresh[proxyStage].Add(s.unread+late, "")
}

// beginReplies runs before the input of qc is processed. The monitor does not poll a master without replicas, so it
// gets the kernel's round trip once a second. The smoothed one would include slow commands, by their delayed ACKs.
func (t *timings) beginReplies(qc *queueConn) {
	t.link = qc
	if sh := qc.shard; t.turn >= sh.roundTripDue && sh.topology != nil && len(sh.topology.Replicas) == 0 {
		sh.roundTripDue = t.turn + time.Second
		t.loop.engine.monitor.RoundTrips.Note(qc.addr, time.Duration(tcpInfo(qc.nc.Carrier()).Min_rtt)*time.Microsecond)
	}
}

// unreadFor returns how long ago the input of conn arrived, or 0 if the kernel's clock is too coarse to tell.
func unreadFor(conn *netio.Conn) time.Duration {
	const longestTick = 10 // ms
	if ms := tcpInfo(conn).Last_data_recv; ms > longestTick {
		return time.Duration(ms) * time.Millisecond
	}
	return 0
}

// tcpInfo returns zeros for a Unix socket.
func tcpInfo(conn *netio.Conn) (info unix.TCPInfo) {
	if got, err := unix.GetsockoptTCPInfo(conn.Fd(), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
		info = *got
	}
	return info
}

// Timings returns what the proxy has measured lately. It does not involve the loops.
func (eng *Engine) Timings() (all protocol.Timings) {
	for i, stage := range loopStages {
		sum := protocol.Timing{Stage: stage}
		for _, l := range eng.allLoops() {
			sum.Merge(l.timings.recent[i].Sum(stage, time.Now()))
		}
		all = append(all, sum)
	}
	for _, t := range eng.monitor.RoundTrips.Timings() {
		t.Subject = eng.source.Announced(t.Subject)[0]
		all = append(all, t)
	}
	return all
}

// timingsCommand returns the Timings of all proxies, in the form of HOLDFAST.CONFIG.
const timingsCommand = "holdfast.timings"
