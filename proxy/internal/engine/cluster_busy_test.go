package engine

import (
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/testkit"
)

func TestEndlessScriptInAClusterMakesOthersBusy(t *testing.T) {
	t.Parallel()
	r := newRouting(t, clustertest.Start(t, 2, 0, "--busy-reply-threshold", "10"), "--hold-timeout", "1m")
	busy, free := r.tag(t, r.a), r.tag(t, r.b)
	runner, other := connect(t, r.addr), connect(t, r.addr)
	sendTagged(other, busy, "SET # 0", "MULTI", "INCR #")
	wantInOrder(other, "OK", "OK", "QUEUED")

	sendTagged(runner, busy, "EVAL while(true)do--[[]]end 1 #", "INCR #")
	testkit.Eventually(t, "the proxy knows that the node is busy", func() bool {
		return r.proxy.sumLoops(func(l *loop) int {
			if l.nodeAt(r.a.Addr).executesLong {
				return 1
			}
			return 0
		}) > 0
	})
	pinger := connect(t, r.addr)
	sendTagged(pinger, busy, "PING")
	wantInOrder(pinger, "-BUSY")
	sendTagged(other, busy, "EXEC", "INCR #", "INCR "+free, "ECHO between", "GET #", "SCRIPT KILL")
	wantInOrder(other, "-EXECABORT", "-BUSY", "1", "between", "-BUSY", "OK")
	wantInOrder(runner, "-ERR Script killed", "1")
	other.want("1", "GET", busy)
}
