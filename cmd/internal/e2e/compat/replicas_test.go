package compat

import (
	"errors"
	"flag"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

var replicaRounds = flag.Int("replicas.rounds", 24, "rounds of random writes after which replicas are compared with their master")

// TestReplicasEqualTheirMaster sends random writes to a master, and compares its replicas with it. One replica
// restarts from its files, which changes the order and the encodings of its values. The other never uses the
// compact encodings.
func TestReplicasEqualTheirMaster(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	w := newRandomWriter(t, func(string) bool { return true })
	w.seed = append(w.seed, expiringFieldLines...)
	dir, common := t.TempDir(), []string{"replicaof " + strings.Replace(w.master.addr, ":", " ", 1), "managed no", "enable-debug-command yes", `save ""`}
	restarted := harness.NewService(t, "node", dir, freeport.Port(t), append(common, "appendonly yes")...)
	loose := harness.NewService(t, "node", dir, freeport.Port(t), append(common, "hash-max-listpack-entries 0", "set-max-intset-entries 0",
		"set-max-listpack-entries 0", "zset-max-listpack-entries 0", "list-max-listpack-size 1", "stream-node-max-entries 1")...)
	restarted.Start(t)
	loose.Start(t)
	replicas := []*rawConn{dialReplica(t, harness.Local(restarted.Port)), dialReplica(t, harness.Local(loose.Port))}
	for round := range *replicaRounds {
		w.fill()
		w.write()
		if round%4 == 0 {
			if round%8 == 0 { // load a snapshot instead of replaying the commands
				w.awaitEqual(replicas[0], exactContents)
				rewriteLog(replicas[0])
			}
			restarted.Kill()
			restarted.Start(t)
			replicas[0] = dialReplica(t, replicas[0].addr)
		}
		for range 3 {
			w.write()
			for _, replica := range replicas {
				w.awaitEqual(replica, exactContents)
			}
		}
	}
	if resyncs := w.master.info("sync_full"); resyncs != "2" {
		t.Errorf("%s full resyncs, want 2: a later one would hide a difference", resyncs)
	}
}

// TestRedisReplicaEqualsItsMaster does the same with a redis-server as the replica, which computes with its
// own code.
func TestRedisReplicaEqualsItsMaster(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	addr := startReference(t, redistest.Path(t))
	redis := dialRaw(t, addr)
	w := newRandomWriter(t, func(name string) bool { return redis.knows(name) && !strings.Contains(name, "restore") }) // a payload may be too new
	host, port, _ := net.SplitHostPort(w.master.addr)
	redis.ask("REPLICAOF", host, port)
	redis = dialReplica(t, addr)
	for range *replicaRounds {
		w.fill()
		for range 4 {
			w.write()
			w.awaitEqual(redis, readContents)
		}
	}
}

// randomWriter sends random writes to a master.
type randomWriter struct {
	t       *testing.T
	master  *rawConn
	gen     *generator
	seed    []string
	history [][]string // the random writes since the last fill
}

// shrunkLines leave values in encodings that they would not get if they were loaded from a file.
var shrunkLines = []string{
	"SADD t1 " + strings.Repeat("long", 20), "SREM t1 " + strings.Repeat("long", 20), "SADD i1 x", "SREM i1 x",
	"ZADD z1 0 " + strings.Repeat("long", 20), "ZREM z1 " + strings.Repeat("long", 20), "ZADD z1 0.1 e 0 foo 5 bar 0.7 1",
	"GEOADD g1 13.361389 38.115556 a 13.361389 38.115556 b", "MSET w_a 1 w_b 1 w_c 1 w_2 5",
}

func newRandomWriter(t *testing.T, uses func(command string) bool) *randomWriter {
	w := &randomWriter{t: t, master: dialRaw(t, startComparedNode(t)), seed: slices.Concat([]string{"FLUSHALL"}, seedLines, shrunkLines)}
	w.master.ask("CONFIG", "SET", "repl-backlog-size", "16mb", "repl-diskless-sync-delay", "0", "stream-node-max-entries", "2") // small nodes let a trim with ~ remove entries
	w.gen = newGenerator(*differSeed, slices.DeleteFunc(writeGrammars(w.master), func(g grammar) bool { return !uses(g.full) }))
	w.gen.anyResult, w.gen.shortTimes = true, true
	return w
}

// fill replaces the master's data, and chooses what the next writes concentrate on.
func (w *randomWriter) fill() {
	var requests [][]string
	for _, line := range w.seed {
		requests = append(requests, strings.Split(line, " "))
	}
	w.master.pipeline(requests)
	w.history, w.gen.payloads = nil, nil
	for _, key := range []string{"s1", "l1", "h1", "h3", "t1", "i1", "z1", "x1"} {
		w.gen.payloads = append(w.gen.payloads, w.master.ask("DUMP", key).Text)
	}
	w.gen.focusOn([]string{"generic", "set", "sorted-set", "geo", "stream", "hash"})
}

// write sends a window of random writes, some of them from a script.
func (w *randomWriter) write() {
	var requests [][]string
	for len(requests) < window {
		_, words := w.gen.request()
		if w.gen.chance(10) {
			words = append([]string{"EVAL", "return redis.pcall(unpack(ARGV))", "0"}, words...)
		}
		if w.gen.group != "server" || w.gen.chance(10) { // FLUSHALL would often hide what came before it
			requests = append(requests, words)
		}
	}
	w.history = append(w.history, requests...)
	w.master.pipeline(requests)
}

// awaitEqual waits until a replica has the master's data. It may differ for a moment while keys expire.
func (w *randomWriter) awaitEqual(replica *rawConn, read func(*rawConn) contents) {
	harness.Await(w.t, 20*time.Second, replica.addr+" equals its master", func() error {
		if written := w.master.offset(); replica.offset() < written {
			return errors.New("it has not applied all writes")
		}
		if err := read(w.master).compare(read(replica), 0); err != nil {
			return fmt.Errorf("%w\nafter the writes %q", err, w.history)
		}
		return nil
	})
}

// exactContents adds to readContents what only two Holdfast nodes have in common: the digest, and the counters and
// delivery times of consumer groups.
func exactContents(node *rawConn) contents {
	c := readContents(node)
	c["digest"] = item{node.ask("DEBUG", "DIGEST").Text, -1}
	for _, key := range keysOf["stream"] {
		for _, g := range node.ask("XINFO", "STREAM", key, "FULL", "COUNT", "0").Pairs()["groups"].Elems {
			group := g.Pairs()
			c[key+", group "+group["name"].Text] = item{printed(group["entries-read"]) + printed(group["lag"]) + printed(group["pending"]), -1}
		}
	}
	return c
}

// dialReplica connects to a replica once it follows its master.
func dialReplica(t *testing.T, addr string) *rawConn {
	harness.AwaitText(t, time.Minute, addr, "master_link_status:up", "INFO", "replication")
	return dialRaw(t, addr)
}

func rewriteLog(node *rawConn) {
	node.ask("BGREWRITEAOF")
	harness.Await(node.t, time.Minute, "the append-only file is rewritten", func() error {
		if node.info("aof_rewrite_in_progress") != "0" || node.info("aof_rewrite_scheduled") != "0" {
			return errors.New("the rewrite continues")
		}
		return nil
	})
}
