package backends

import (
	"cmp"
	"errors"
	"fmt"

	"holdfast/cmd/internal/testonly/sessions"
)

// watched is a pair behind one Redis Sentinel.
type watched struct {
	pair
	sentinel string
}

// watchedDownAfter is so long that the sentinel replaces no master by itself.
const watchedDownAfter = "120000"

func startWatched(e *endpoint) backEnd {
	w := &watched{pair: startPair(e)}
	w.pair.settle()
	w.sentinel = startServer(e, []string{"logfile log"}, "--sentinel").Addr
	// With the usual periods, a sentinel takes ten seconds to make an old master a replica.
	e.do(w.sentinel, "SENTINEL", "DEBUG", "info-period", "200", "ping-period", "200", "publish-period", "100", "tilt-trigger", "60000")
	w.monitor()
	return w
}

func (w *watched) monitor() {
	w.e.do(w.sentinel, "SENTINEL", "MONITOR", "mymaster", w.master.Host, w.master.Port, "1")
	w.e.do(w.sentinel, "SENTINEL", "SET", "mymaster", "down-after-milliseconds", watchedDownAfter, "failover-timeout", "10000")
}

func (w *watched) directives() []string { return []string{"sentinels " + w.sentinel, "group mymaster"} }

func (w *watched) secure() { w.e.awaitReplication() }

func (w *watched) replace(_ node, revive func()) {
	w.e.do(w.sentinel, "SENTINEL", "SET", "mymaster", "down-after-milliseconds", "700")
	w.swapRoles()
	w.awaitNamed()
	w.e.do(w.sentinel, "SENTINEL", "SET", "mymaster", "down-after-milliseconds", watchedDownAfter)
	revive()
}

// awaitNamed waits until the sentinel names the master, and has no failover in progress.
func (w *watched) awaitNamed() {
	w.e.await("the sentinel names the master", func() error {
		m := w.e.do(w.sentinel, "SENTINEL", "MASTER", "mymaster").Pairs()
		if m["port"].Text != w.master.Port || m["flags"].Text != "master" {
			return fmt.Errorf("it names port %s as %s", m["port"].Text, m["flags"].Text)
		}
		return nil
	})
}

func (w *watched) settle() {
	w.awaitNamed()
	w.pair.settle()
	w.e.await("the sentinel could promote the replica", func() error {
		for _, r := range w.e.do(w.sentinel, "SENTINEL", "REPLICAS", "mymaster").Elems {
			if fields := r.Pairs(); fields["flags"].Text == "slave" && fields["master-link-status"].Text == "ok" {
				return nil
			}
		}
		return errors.New("it lists no connected replica")
	})
}

func (w *watched) events() []event {
	all := append(w.e.plainEvents(), w.e.plainOutage(),
		event{name: "switchover", traits: planned, kind: sessions.Switchover, run: func(start, _ func()) {
			w.requestFailover()
			// This failover does not stop the old master, so on a busy machine an earlier write could be lost.
			w.e.awaitNotice("master=" + w.replica.Addr + ",serving=1")
			start()
		}},
		event{name: "failover", traits: planned, kind: sessions.Switchover, run: func(start, _ func()) {
			start()
			w.handOver()
			// Left alone, the sentinel would promote the new master again, and close all connections to it.
			w.e.do(w.sentinel, "SENTINEL", "REMOVE", "mymaster")
			w.monitor()
		}})
	var major int
	if fmt.Sscanf(w.e.info(w.master.Addr, "server")["valkey_version"], "%d", &major); major >= 9 {
		all = append(all, event{name: "coordinated", traits: planned, kind: sessions.Switchover, run: func(start, _ func()) {
			start()
			w.requestFailover("COORDINATED")
		}})
	}
	return all
}

// requestFailover returns when the sentinel has chosen the replica. Before that, the sentinel aborts the failover if
// the replica's last answer is a few periods old, as happens on a busy machine.
func (w *watched) requestFailover(options ...string) {
	w.secure()
	w.e.await("the sentinel has chosen the replica", func() error {
		m := w.e.do(w.sentinel, "SENTINEL", "MASTER", "mymaster").Pairs()
		switch state := m["failover-state"].Text; {
		case state == "wait_start" || state == "select_slave":
			return fmt.Errorf("its failover is in the state %s", state)
		case state != "" || m["port"].Text == w.replica.Port:
			return nil
		}
		_, err := w.e.try(w.sentinel, append([]string{"SENTINEL", "FAILOVER", "mymaster"}, options...)...)
		return cmp.Or(err, errors.New("its failover has only begun"))
	})
	w.swapRoles()
}
