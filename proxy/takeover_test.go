package proxy

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/election/topology"
)

// A process that took over before its first proof would count as cut off, and flush the caches of its clients.
func TestSuccessorWaitsForAProof(t *testing.T) {
	var probes atomic.Int32
	var confirms atomic.Bool
	master := testkit.StartScripted(t, func(request string) []byte {
		switch {
		case strings.Contains(request, "ROLE"):
			probes.Add(1)
			return []byte("*1\r\n$6\r\nmaster\r\n")
		case confirms.Load():
			return []byte("+OK\r\n")
		}
		return []byte("-ERR no holder has acknowledged\r\n")
	})
	p, _ := startProxy(t, "--sentinels", freeport.Addr(t), "--group", "g", "--consistency", "fresh", "--hold-timeout", "10s")
	p.watch.Offer(&topology.Topology{Epoch: 1, Version: 1, Phase: topology.Stable, Master: topology.Node{Addr: master, Up: true}, Sentinels: make([]string, 3)})
	next := &Proxy{cfg: p.cfg, source: p.source, monitor: p.monitor, predecessor: new(predecessor)}
	next.watch.Offer(p.watch.Current())

	next.predecessor.sameBackEnd = true // the wait is short, since the previous process has no master
	if err := next.awaitReady(); err != nil {
		t.Errorf("the lack of a proof fails the reload: %v", err)
	}
	next.predecessor.reach.Master = true
	probes.Store(0)

	ready := make(chan error, 1)
	began := time.Now()
	go func() { ready <- next.awaitReady() }()
	testkit.Eventually(t, "the master is probed again", func() bool { return probes.Load() >= 3 || len(ready) > 0 })
	if len(ready) > 0 && time.Since(began) < next.successorWait() {
		t.Fatalf("ready without a proof: %v", <-ready)
	}
	confirms.Store(true)
	if err := <-ready; err != nil {
		t.Error(err)
	}
	testkit.Eventually(t, "a proof ends the wait before its deadline", func() bool {
		began := time.Now()
		return next.awaitReady() == nil && time.Since(began) < next.successorWait()
	})
}
