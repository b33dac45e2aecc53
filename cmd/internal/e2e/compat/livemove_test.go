package compat

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

var moveRounds = flag.Int("move.rounds", 2, "how often data moves from each server to a node")

// TestLiveMove makes a node the replica of a server that takes random writes before, during and after the
// snapshot. The node must have the same data as a replica, and after its promotion and a reload.
func TestLiveMove(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	t.Run("holdfast", func(t *testing.T) { moveFrom(t, startComparedNode(t), "") })
	t.Run("newer", func(t *testing.T) {
		for _, program := range redistest.Newer(t) {
			t.Run(strings.ReplaceAll(program, "/", "_"), func(t *testing.T) {
				harness.Parallel(t)
				moveFrom(t, startReference(t, program), startReference(t, program))
			})
		}
	})
}

// mover moves data from a source server to a node.
type mover struct {
	t            *testing.T
	source, node *rawConn
	control      *rawConn // a replica that runs the source's own program, or nil
	gen          *generator
	accepted     map[string]int // by command, the requests that got no error
	history      [][]string     // the random writes since the last fill
}

func moveFrom(t *testing.T, source, control string) {
	m := &mover{t: t, source: dialRaw(t, source), node: dialRaw(t, startComparedNode(t)), accepted: map[string]int{}}
	m.gen = newGenerator(*differSeed, writeGrammars(m.source))
	m.gen.shortTimes = true
	if control != "" {
		m.control = dialRaw(t, control)
		m.follow(m.control)
	}
	for range *moveRounds {
		m.move()
	}
	total, missed := 0, []string(nil)
	for _, g := range m.gen.grammars {
		if total += m.accepted[g.full]; m.accepted[g.full] == 0 {
			missed = append(missed, g.full)
		}
	}
	t.Logf("%d moves under %d accepted requests of %d commands; never accepted: %v", *moveRounds, total, len(m.accepted), missed)
}

// writeGrammars returns the supported commands that can change the data of a server.
func writeGrammars(server *rawConn) []grammar {
	writes := append(server.ask("ACL", "CAT", "write").Strings(), "eval", "pfcount")
	return slices.DeleteFunc(supportedGrammars(server), func(g grammar) bool {
		return !slices.Contains(writes, g.full) || slices.Contains([]string{"migrate", "pfdebug", "restore-asking"}, g.full)
	})
}

// follow makes a server a replica of the source, and writes while it loads the snapshot.
func (m *mover) follow(replica *rawConn) {
	host, port, _ := net.SplitHostPort(m.source.addr)
	harness.MustDo(m.t, replica.addr, "REPLICAOF", host, port)
	m.write()
	harness.Await(m.t, 10*time.Second, "the replica has loaded the snapshot", func() error {
		if m.control != nil { // in the default run, the seed alone determines the writes
			m.write()
		}
		if status := replica.info("master_link_status"); status != "up" {
			return fmt.Errorf("its link is %s", status)
		}
		return nil
	})
}

func (m *mover) move() {
	m.fill()
	m.write()
	m.follow(m.node)
	resyncs := m.source.info("sync_full")
	m.awaitEqual("after the snapshot")
	for range 10 {
		m.fill()
		m.write()
		m.write()
		m.awaitEqual("as a replica")
	}
	if m.source.info("sync_full") != resyncs {
		m.t.Fatal("the node needed a second snapshot")
	}
	harness.MustDo(m.t, m.node.addr, "REPLICAOF", "NO", "ONE")
	harness.MustDo(m.t, m.node.addr, "DEBUG", "RELOAD")
	m.compare("after its promotion")
}

// fill replaces the source's data, and chooses what the next writes concentrate on.
func (m *mover) fill() {
	lines := append([]string{"FLUSHALL"}, seedLines...)
	if m.source.knows("hexpire") {
		lines = append(lines, expiringFieldLines...)
	}
	var requests [][]string
	for _, line := range lines {
		requests = append(requests, strings.Split(line, " "))
	}
	m.source.pipeline(requests)
	m.history = nil
	m.gen.payloads = []string{m.source.ask("FUNCTION", "DUMP").Text}
	for _, key := range []string{"s1", "l1", "h1", "h3", "t1", "i1", "z1", "x1"} {
		m.gen.payloads = append(m.gen.payloads, m.source.ask("DUMP", key).Text)
	}
	m.gen.focusOn(newerGroups)
}

// write sends a window of random writes, the last few in a transaction.
func (m *mover) write() {
	const plain = window - 5
	var names []string
	var requests [][]string
	for len(requests) < window {
		name, words := m.gen.request()
		if acceptedByMistake(name, words) {
			continue
		}
		if m.gen.group != "server" || m.gen.chance(10) { // FLUSHALL would often hide what came before it
			names, requests = append(names, name), append(requests, words)
		}
	}
	requests = append(slices.Insert(requests, plain, []string{"MULTI"}), []string{"EXEC"})
	m.history = append(m.history, requests...)
	for i, reply := range m.source.pipeline(requests)[:plain] {
		if reply[0] != '-' {
			m.accepted[names[i]]++
		}
	}
}

// acceptedByMistake reports whether a request is invalid, but some source runs and replicates it. A node
// refuses it, and recovers by a full resync.
func acceptedByMistake(name string, words []string) bool {
	switch {
	case len(words) < 3:
	case name == "lset": // Redis truncates the index to 32 bits
		_, err := strconv.ParseInt(words[2], 10, 32)
		return errors.Is(err, strconv.ErrRange)
	case name == "hgetdel": // Valkey 9.1 does not check this word
		return !strings.EqualFold(words[2], "FIELDS")
	}
	return false
}

// awaitEqual waits until the node has caught up, and then compares its data with the source's.
func (m *mover) awaitEqual(when string) {
	time.Sleep((longestShortTime + 2) * time.Millisecond) // nothing expires while the data is read
	m.awaitApplied(m.node)
	if m.control != nil {
		m.awaitApplied(m.control)
	}
	m.compare(when)
}

func (m *mover) awaitApplied(replica *rawConn) {
	written := m.source.offset()
	harness.Await(m.t, 10*time.Second, replica.addr+" has applied all writes", func() error {
		if applied := replica.offset(); applied < written {
			return fmt.Errorf("it is at offset %d of %d", applied, written)
		}
		return nil
	})
}

// compare requires exactly the source's data. The exception is an item that is also wrong at the control
// replica: the source has then not replicated it correctly.
func (m *mover) compare(when string) {
	want, got := readContents(m.source), readContents(m.node)
	if m.control != nil && !maps.Equal(want, got) {
		for _, name := range want.differing(readContents(m.control), 0) {
			if want[name] != got[name] {
				m.t.Logf("also wrong at the source's own replica: %s: got %v, want %v", name, got[name], want[name])
				got[name] = want[name]
			}
		}
	}
	if err := want.compare(got, 0); err != nil {
		m.t.Errorf("the node has other data %s:\n%v\nafter the writes %q", when, err, m.history)
	}
}

func (w *rawConn) offset() int64 {
	offset, err := strconv.ParseInt(w.info("master_repl_offset"), 10, 64)
	if err != nil {
		w.t.Fatal(err)
	}
	return offset
}

// info returns a field of INFO.
func (w *rawConn) info(field string) string {
	_, rest, _ := strings.Cut(w.ask("INFO").Text, "\n"+field+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}
