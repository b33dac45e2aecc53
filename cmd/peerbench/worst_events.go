package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/load"
)

// event is a row of peerbench worst. prepare adds the data that the events before it have not left.
type event struct {
	name, title     string
	prepare, happen func(*scene)
}

func (e event) loadName() string { return e.name }

func (o *worstOptions) events() []event {
	million := int(1e6 * o.scale)
	count := func(millions int) string { return thousands(float64(millions * million)) }
	keys := func(millions int) func(*scene) { return func(s *scene) { s.growTo(millions * million) } }
	large := " a " + o.kind + " of " + count(5) + " elements"
	collect := func(s *scene) {
		if s.ask(0, "EXISTS large").Int == 0 {
			s.write(s.add, s.element, 5*million)
		}
	}
	return []event{
		{"none", "nothing", keys(0), func(*scene) { time.Sleep(time.Duration(2*million) * time.Microsecond) }},
		{"read", "reading" + large, collect, func(s *scene) { s.request(s.read) }},
		{"delete", "DEL of" + large, collect, func(s *scene) { s.request("DEL large") }},
		{"expire", "expiry of" + large, collect, func(s *scene) { s.shrink(1, "PEXPIRE large 10") }},
		{"expire-keys", count(1) + " keys expire at once",
			func(s *scene) { s.ask(0, "DEBUG SET-ACTIVE-EXPIRE 0"); s.write("SET # x PX 10", "", million) },
			func(s *scene) { s.shrink(million, "DEBUG SET-ACTIVE-EXPIRE 1") }},
		{"rewrite", "a rewrite of " + count(5) + " keys", keys(5), func(s *scene) {
			s.ask(0, "BGREWRITEAOF")
			s.await(s.reports("persistence", "aof_rewrite_in_progress", 0))
		}},
		{"resync", "a full resync of " + count(5) + " keys", keys(5), (*scene).resync},
		{"evict", "eviction of " + count(1) + " keys", keys(5), func(s *scene) {
			in := resp.ParseInfo(s.ask(0, "INFO memory").Text)
			limit := in.Int("used_memory") - in.Int("mem_not_counted_for_evict") - in.Int("used_memory_dataset")/2
			s.shrink(million, fmt.Sprint("CONFIG SET maxmemory-policy allkeys-lru maxmemory ", limit))
			s.ask(0, "CONFIG SET maxmemory-policy noeviction maxmemory 0")
		}},
		// Valkey's table grows at 14.7 million keys, and those of Redis and Holdfast at 16.8.
		{"grow", "growth from " + count(14) + " to " + count(17) + " keys", keys(14), keys(17)},
		{"flush", "FLUSHALL of " + count(17) + " keys", keys(17), func(s *scene) { s.request("FLUSHALL") }},
	}
}

// collection has the requests for one type. See scene.write for add and element.
type collection struct{ add, element, read string }

var collections = map[string]collection{
	"hash":   {"HSET large", " # x", "HGETALL large"},
	"set":    {"SADD large", " #", "SMEMBERS large"},
	"zset":   {"ZADD large", " # #", "ZRANGE large 0 -1 WITHSCORES"},
	"list":   {"RPUSH large", " #", "LRANGE large 0 -1"},
	"stream": {"XADD large * f #", "", "XRANGE large - +"},
}

// scene is a deployment in which events happen. It keeps the first error of its methods.
type scene struct {
	*deployment
	collection
	ctx    context.Context
	err    error
	serial int64 // the last number in a key or element
}

// ask sends a request directly to a node.
func (s *scene) ask(node int, request string) (v resp.Value) {
	if s.err == nil {
		v, s.err = do(s.nodes[node], strings.Fields(request)...)
	}
	return v
}

func (s *scene) await(conditions ...func() error) {
	if s.err == nil {
		s.err = await(s.ctx, conditions...)
	}
}

// connect calls use with a new connection to the endpoint.
func (s *scene) connect(use func(*load.Conn) error) {
	c, err := load.Dial(s.ctx, s.addr(), s.login)
	if err == nil {
		defer c.Close()
		err = use(c)
	}
	s.err = cmp.Or(s.err, err)
}

// request discards the reply as it arrives, because collecting it would delay the small client in this process.
func (s *scene) request(line string) {
	s.connect(func(c *load.Conn) error {
		c.SetDeadline(time.Now().Add(patience))
		fmt.Fprintf(c, "%s\r\nQUIT\r\n", line)
		if head, err := io.ReadAll(io.LimitReader(c, 200)); len(head) == 0 || head[0] == '-' {
			return fmt.Errorf("%s: reply %q, error %v", line, head, err)
		}
		_, err := io.Copy(io.Discard, c)
		return err
	})
}

// write adds n items: 100 in each request, or one if item is empty. The word # stands for a new number.
func (s *scene) write(command, item string, n int) {
	words := strings.Fields(command + strings.Repeat(item, 100))
	if item != "" {
		n /= 100
	}
	f := filling{count: n, command: func(b []byte, _ int) []byte {
		b = resp.AppendArray(b, len(words))
		for _, word := range words {
			if word == "#" {
				s.serial++
				b = resp.AppendBulkInt(b, s.serial)
			} else {
				b = resp.AppendBulkString(b, word)
			}
		}
		return b
	}}
	s.connect(func(c *load.Conn) error { return f.write(s.ctx, c) })
}

func (s *scene) growTo(keys int) { s.write("MSET", " # x", keys-int(s.ask(0, "DBSIZE").Int)) }

// reports returns the condition that a field of INFO has the given sum over all nodes.
func (s *scene) reports(section, field string, want int64) func() error {
	return func() error {
		infos, err := s.info(section)
		if got := sumOf(infos, field); err == nil && got != want {
			return fmt.Errorf("%s is %d instead of %d", field, got, want)
		}
		return err
	}
}

// shrink sends a request to the master, and waits until it has lost the given number of keys.
func (s *scene) shrink(keys int, request string) {
	want := s.ask(0, "DBSIZE").Int - int64(keys)
	s.ask(0, request)
	s.await(func() error {
		if v, err := do(s.nodes[0], "DBSIZE"); err != nil || v.Int > want {
			return cmp.Or(err, fmt.Errorf("%d keys are left instead of %d", v.Int, want))
		}
		return nil
	})
}

// resync gives a replica a history that its master does not know.
func (s *scene) resync() {
	before := resp.ParseInfo(s.ask(0, "INFO stats").Text).Int("sync_full")
	steps := []string{"DEBUG CHANGE-REPL-ID", "CLIENT KILL TYPE master"}
	if s.endpoints == nil { // Redis and Valkey keep the master's ID with the closed connection
		steps = []string{"REPLICAOF NO ONE", "REPLICAOF 127.0.0.1 " + itoa(s.port)}
	}
	s.ask(1, steps[0])
	s.ask(1, steps[1])
	s.await(s.reports("stats", "sync_full", before+1), s.replicated, s.reports("persistence", "aof_rewrite_in_progress", 0))
}
