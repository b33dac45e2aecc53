package days

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/client"
	"holdfast/cmd/internal/e2e/harness"
)

// The faults in this file close no connection, so the group has to notice them by itself.

// fewSeconds is how long the group may take for that.
func fewSeconds() time.Duration { return harness.WithSlack(5 * time.Second) }

// limitPackets drops the large packets that a machine sends to the other members, gets from them, or both.
func (d *day) limitPackets(m *machine) (repair func()) {
	port := "1-65535"
	if d.oneIn(2) {
		port = pick(d, []string{"6379", "6379", "6379", "16379", "26379", "27379"})
	}
	direction, size := pick(d, []string{"from", "from", "to", "from and to"}), pick(d, []int{576, 1280, 1400})
	d.note("packets of over %d bytes %s %s are lost, at the ports %s", size, direction, m, port)
	table, others := fmt.Sprint("size", d.Uint32()), without(d.members, m)
	harness.Expect(&d.clients.facts.CutOffs)
	dropAt := func(receiver, sender *machine) {
		large := fmt.Sprintf("ip saddr %s meta length gt %d", sender.IP, size)
		receiver.Discard(table, large+" tcp sport "+port, large+" tcp dport "+port)
	}
	for _, other := range others {
		if strings.HasPrefix(direction, "from") {
			dropAt(other, m)
		}
		if strings.HasSuffix(direction, "to") {
			dropAt(m, other)
		}
	}
	return func() { admit(append(others, m), table) }
}

// admit removes a table of firewall rules from the machines.
func admit(machines []*machine, table string) {
	for _, m := range machines {
		m.Admit(table)
	}
}

// dropLargePackets checks that the clients of all other machines continue to write. It watches them for long
// enough to see a master that is replaced, and then returns.
func (d *day) dropLargePackets() {
	m := d.victim()
	leader, _ := d.leader()
	d.note("the leader is on %s", leader)
	defer d.limitPackets(m)()
	began := time.Now()
	time.Sleep(8 * time.Second)
	d.checkPauses(without(d.members, m), began, 5*time.Second)
}

// queues are the ways to hand a job to a worker that waits. KEY stands for the queue.
var queues = []struct{ create, take, push string }{
	{"", "BLPOP KEY 0", "RPUSH KEY job"},
	{"", "BLMPOP 0 1 KEY RIGHT", "LPUSH KEY job"},
	{"", "BLMOVE KEY KEY:taken LEFT RIGHT 0", "RPUSH KEY job"},
	{"", "BZPOPMIN KEY 0", "ZADD KEY 1 job"},
	{"XGROUP CREATE KEY workers $ MKSTREAM", "XREADGROUP GROUP workers worker BLOCK 0 STREAMS KEY >", "XADD KEY * job 1"},
}

// loseWorkers ends a machine silently while workers wait at its proxy. Later jobs must reach live workers.
func (d *day) loseWorkers() {
	d.clients.checkHistory() // the workload's pops would count as workers
	m := d.master()
	if !d.oneIn(4) { // a master takes its blocked clients with it
		m = pick(d, without(d.members, m))
	}
	d.note("the machine is %s; the master is on %s", m, d.master())
	prefix := fmt.Sprint("queue", d.Uint32(), ":")
	rest := without(d.members, m)
	words := func(request string, queue int) []string {
		return strings.Fields(strings.ReplaceAll(request, "KEY", prefix+strconv.Itoa(queue)))
	}
	blocked := func() string { return d.master().info(nodePort)["blocked_clients"] }
	for i, q := range queues {
		if q.create != "" {
			d.must(m.do(proxyPort, 20*time.Second, words(q.create, i)...))
		}
		worker, err := client.Dial(d.Context(), m.IP+d.endpointPort(), d.clients.options())
		d.must(worker, err)
		ctx, cancel := context.WithCancel(d.Context())
		defer cancel()
		go func() {
			defer worker.Close()
			worker.Do(ctx, words(q.take, i)...) // it ends with its machine
		}()
	}
	d.await("the workers wait at the master", func() error {
		if n := blocked(); n != strconv.Itoa(len(queues)) {
			return fmt.Errorf("it has %q blocked clients", n)
		}
		return nil
	})
	d.linger(2 * time.Second)

	lost := time.Now()
	pick(d, []func(*machine){(*machine).vanish, (*machine).losePower})(m)
	d.clients.awaitService("only one machine is down", rest...)
	for time.Since(lost) < fewSeconds() && blocked() != "0" { // pushing earlier only makes the test harder
		time.Sleep(100 * time.Millisecond)
	}
	pushed := time.Since(lost).Round(time.Millisecond)
	d.note("jobs are pushed %v after the loss", pushed)
	for i, q := range queues {
		d.must(pick(d, rest).do(proxyPort, 20*time.Second, words(q.push, i)...))
		if _, err := pick(d, rest).do(proxyPort, 20*time.Second, words(q.take, i)...); err != nil {
			d.Fatalf("no live worker gets a job that was pushed %v after the loss of %s: %v", pushed, m, err)
		}
	}
	d.revive(m)
}

// cutOff isolates a machine from the others, but not from its clients.
func (d *day) cutOff() {
	m, key := d.victim(), fmt.Sprint("changed", d.Uint32())
	rest := without(d.members, m)
	if d.oneIn(2) {
		d.note("its clients only read") // a write that waits for replicas may hold the reads behind it
		d.clients.start(rest)
	}
	d.must(m.do(proxyPort, 20*time.Second, "SET", key, "old"))
	harness.Expect(&d.clients.facts.CutOffs)
	m.Isolate()
	d.await("a write succeeds, since only one machine is cut off", func() error {
		_, err := rest[0].do(proxyPort, 3*time.Second, "SET", key, "new")
		return err
	})
	if d.readsAreFresh() {
		d.checkNoStaleRead(m, key)
	}
	d.endure(d.members)
	d.heal(m)
}

// checkNoStaleRead reads a key at a machine that was cut off before the key changed.
func (d *day) checkNoStaleRead(m *machine, key string) {
	d.count("~ tested: fresh reads at a machine that is cut off")
	for range 2 {
		if v, err := m.do(proxyPort, harness.Patience*time.Second, "GET", key); err == nil {
			d.Fatalf("a fresh read at %s returns %q, although the machine is cut off", m, v.Text)
		}
	}
}
