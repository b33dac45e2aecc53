package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/load"
)

// worstOptions is the command line of peerbench worst.
type worstOptions struct {
	options
	patterns []string
	kind     string
	scale    float64
}

func worstCommand() *cobra.Command {
	o := &worstOptions{options: options{server: "redis-server", rounds: 5}}
	cmd := o.command("worst", "Compare the longest wait of a small client during large events, in holdfast serve and a master with two replicas", o.run)
	cmd.Flags().StringSliceVar(&o.patterns, "loads", []string{"*"}, "names or glob patterns of: "+loadNames(o.events()))
	cmd.Flags().StringVar(&o.kind, "type", "hash", "type of the large collection: hash, set, zset, list or stream")
	cmd.Flags().Float64Var(&o.scale, "scale", 1, "factor for all numbers of keys and elements; 1 needs about 4 GB of memory")
	return cmd
}

func (o *worstOptions) run(ctx context.Context, w io.Writer) error {
	events, err := selectLoads(o.events(), o.patterns)
	if collections[o.kind].add == "" || o.scale < 0.01 {
		return errors.New("--type must be hash, set, zset, list or stream, and --scale at least 0.01")
	}
	if err := cmp.Or(err, o.need(ctx, o.server, "holdfast")); err != nil {
		return err
	}
	cs := []contender{ // an automatic rewrite or snapshot would fall into the row of another event
		peerSide:     {"server", o.server, "yes", serverGroup("--enable-debug-command", "yes", "--auto-aof-rewrite-percentage", "0")},
		holdfastSide: {"Holdfast", o.holdfast, "yes", serveGroup("--node.enable-debug-command", "yes", "--node.auto-aof-rewrite-percentage", "0", "--node.save", "")},
	}
	turns, failures := takeFreshTurns(ctx, "worst", cs, o.rounds, func(ctx context.Context, d *deployment) (trials []trial, _ error) {
		s := &scene{deployment: d, ctx: ctx, collection: collections[o.kind]}
		for _, e := range events {
			if trials = append(trials, o.measure(s, e)); s.err != nil {
				return nil, fmt.Errorf("%s: %w", e.name, s.err)
			}
		}
		return trials, nil
	})
	if failures != nil {
		return failures
	}
	t := table{caption: fmt.Sprintf("The longest wait of a small client in ms, median of %d rounds (lowest–highest), on %s:", o.rounds, machine()),
		header: []string{"event", "Holdfast", "server asked directly", "seconds watched"}}
	for n, e := range events {
		all, waits := nthTrials(turns, n), [2][]float64{}
		for side, trials := range all {
			for _, one := range trials {
				if waits[side] = append(waits[side], one.Slowest.Seconds()*1e3); one.Failed() > 0 {
					e.title, failures = e.title+" (failed)", errors.Join(failures, fmt.Errorf("%s, %s: %v", e.name, cs[side].title, one.Errors))
				}
			}
		}
		t.add(e.title, spread(waits[holdfastSide]), spread(waits[peerSide]), all.sideBySide("%.1f", func(t trial) float64 { return t.Elapsed.Seconds() }))
	}
	t.print(w)
	return errors.Join(failures, printVersion(ctx, w, "server", o.server, "--version"))
}

// measure runs the small client from before the event until all nodes have freed what it has deleted. The result's
// errors include the failovers and lowerings of write-acks that the sentinels have logged.
func (o *worstOptions) measure(s *scene, e event) trial {
	logged := func(name string) int64 { return int64(strings.Count(s.output(0)+s.output(1)+s.output(2), name)) }
	alarms := map[string]int64{"+new-epoch": logged("+new-epoch"), "+write-acks-degraded": logged("+write-acks-degraded")}
	s.request("SET small x")
	e.prepare(s)
	s.await(s.replicated, s.syncFiles, s.idle)
	res, margin := &load.Result{Errors: map[string]int64{}}, time.Duration(min(o.scale, 0.1)*float64(time.Second))
	s.connect(func(c *load.Conn) error {
		ctx, stop := context.WithCancel(s.ctx)
		done := make(chan error)
		go func() { done <- smallClient(ctx, c, res) }()
		time.Sleep(margin)
		e.happen(s)
		s.await(s.replicated, s.reports("memory", "lazyfree_pending_objects", 0))
		time.Sleep(margin)
		stop()
		return <-done
	})
	for name, before := range alarms {
		res.Errors[name] = logged(name) - before
	}
	return trial{Result: res}
}

// smallClient writes and reads one key, with a pause of a millisecond after each pair, until ctx ends.
func smallClient(ctx context.Context, c *load.Conn, res *load.Result) error {
	for began := time.Now(); ctx.Err() == nil; time.Sleep(time.Millisecond) {
		for _, args := range [][]string{{"SET", "small", "x"}, {"GET", "small"}} {
			sent := time.Now()
			if _, err := do(c, args...); err != nil {
				return err
			}
			res.Slowest, res.Elapsed = max(res.Slowest, time.Since(sent)), time.Since(began)
		}
	}
	return nil
}

// event is a row of peerbench worst. prepare adds the data that the events before it have not left.
type event struct {
	name, title     string
	prepare, happen func(*scene)
}

func (e event) loadName() string { return e.name }

func (o *worstOptions) events() []event {
	million := int(1e6 * o.scale)
	count := func(millions float64) string { return thousands(millions * float64(million)) }
	keys := func(millions int) func(*scene) { return func(s *scene) { s.growTo(millions * million) } }
	large := " a " + o.kind + " of " + count(5) + " elements"
	collect := func(s *scene) { s.write(s.add, s.element, 5*million-int(s.ask(0, s.length).Int)) }
	return []event{
		{"none", "nothing, beside" + large, collect, func(*scene) { time.Sleep(time.Duration(2*million) * time.Microsecond) }},
		{"read", "reading" + large, collect, func(s *scene) { s.request(s.read) }},
		{"delete", "DEL of" + large, collect, func(s *scene) { s.request("DEL large") }},
		{"expire", "expiry of" + large, collect, func(s *scene) { s.shrink(1, "PEXPIRE large 10") }},
		{"expire-keys", count(1) + " keys expire at once",
			func(s *scene) { s.ask(0, "DEBUG SET-ACTIVE-EXPIRE 0"); s.write("SET # x PX 10", "", million) },
			func(s *scene) { s.shrink(million, "DEBUG SET-ACTIVE-EXPIRE 1") }},
		{"rewrite", "a rewrite of " + count(4) + " keys", keys(4), func(s *scene) {
			s.ask(0, "BGREWRITEAOF")
			s.await(s.reports("persistence", "aof_rewrite_in_progress", 0))
		}},
		{"resync", "a full resync of " + count(4) + " keys", keys(4), (*scene).resync},
		{"evict", "eviction of " + count(0.5) + " keys", keys(4), func(s *scene) {
			in := resp.ParseInfo(s.ask(0, "INFO memory").Text)
			limit := in.Int("used_memory") - in.Int("mem_not_counted_for_evict") - in.Int("used_memory_dataset")/2
			s.shrink(million/2, fmt.Sprint("CONFIG SET maxmemory-policy allkeys-lru maxmemory ", limit))
			s.ask(0, "CONFIG SET maxmemory-policy noeviction maxmemory 0")
		}},
		// Valkey's table grows at 14.7 million keys, and those of Redis and Holdfast at 16.8.
		{"grow", "growth from " + count(14) + " to " + count(17) + " keys", keys(14), keys(17)},
		{"flush", "FLUSHALL of " + count(17) + " keys", keys(17), func(s *scene) { s.request("FLUSHALL") }},
	}
}

// collection has the requests for one type. See scene.write for add and element.
type collection struct{ add, element, length, read string }

var collections = map[string]collection{
	"hash":   {"HSET large", " # x", "HLEN large", "HGETALL large"},
	"set":    {"SADD large", " #", "SCARD large", "SMEMBERS large"},
	"zset":   {"ZADD large", " # #", "ZCARD large", "ZRANGE large 0 -1 WITHSCORES"},
	"list":   {"RPUSH large", " #", "LLEN large", "LRANGE large 0 -1"},
	"stream": {"XADD large * f #", "", "XLEN large", "XRANGE large - +"},
}

// scene is a deployment in which events happen. It keeps the first error of its methods.
type scene struct {
	*deployment
	collection
	ctx    context.Context
	err    error
	serial int64 // the last number in a key or element
}

// ask sends requests directly to a node, and returns the last reply.
func (s *scene) ask(node int, requests ...string) (v resp.Value) {
	for ; len(requests) > 0 && s.err == nil; requests = requests[1:] {
		v, s.err = do(s.nodes[node], strings.Fields(requests[0])...)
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
	if s.endpoints != nil {
		s.ask(1, "DEBUG CHANGE-REPL-ID", "CLIENT KILL TYPE master")
	} else { // Redis and Valkey keep the master's ID with the closed connection
		s.ask(1, "REPLICAOF NO ONE", "REPLICAOF 127.0.0.1 "+itoa(s.port))
	}
	s.await(s.reports("stats", "sync_full", before+1), s.replicated, s.reports("persistence", "aof_rewrite_in_progress", 0))
}
